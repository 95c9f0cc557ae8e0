# A continuous backup to a storage service with its own CA, and no volumes for backups.
backups:
  enabled: false
  interval: 6h
  keep: 720h
  bucket:
    url: s3://backups/ferrod
    endpoint: https://127.0.0.1:9000
    credentialsSecret: bucket-credentials
    keySecret: bucket-keys
    caSecret: bucket-ca
    verify:
      schedule: 17 3 * * *
serviceAccountName: ferrod
