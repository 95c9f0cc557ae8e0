#!/usr/bin/env bash
# Accounts for the blocks of the page, which need a Kubernetes cluster.

# shellcheck source=tests/manual/lib.sh
source "$(dirname "$0")/lib.sh"

for text in 'helm install' 'kubectl apply' 'create secret' 'image.tag'; do
  elsewhere "$text" 'the page says that it was never run as printed'
done
