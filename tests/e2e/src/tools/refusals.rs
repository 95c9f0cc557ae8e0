//! What commands and logs say if there is no connection.

use std::path::Path;

use anyhow::{Result, anyhow, ensure};
use ferrod_harness::certificates::Certificates;
use ferrod_harness::{Cluster, Program, Setup, free_port, run_test};
use ferrod_tls::KeyPair;
use ferrod_tls::sets::{Ca, Purpose};

use super::Ferroctl;

const BAD_CERTIFICATE: &str = "remote error: tls: bad certificate";
const UNKNOWN_AUTHORITY: &str = "x509: certificate signed by unknown authority";

/// Commands end and name the cause once, and both members log a refusal in the words of etcd.
///
/// # Errors
/// When they do not.
pub fn tls_refusals(ferrod: &Path, ferroctl: &Path) -> Result<()> {
    let ctl = &Ferroctl(ferroctl);
    let certificates = Certificates::new()?;
    let (ca, KeyPair { cert, key }) = (certificates.files.ca.display(), &certificates.files.server);
    let (cert, key) = (cert.display(), key.display());
    run_test(async |folder| {
        let stranger = Ca::new("other").and_then(|ca| ca.issue("m2", Purpose::Client, |_| {}));
        let stranger = stranger.and_then(|issued| issued.write(folder, "stranger"));
        let stranger = stranger.map_err(|error| anyhow!(error))?;
        let (other_cert, other_key) = (stranger.cert.display(), stranger.key.display());
        let program = Program::new(ferrod)
            .peers_over_tls()
            .flag(format!("--peer-cert-file={cert}"))
            .flag(format!("--peer-key-file={key}"))
            .flag(format!("--peer-trusted-ca-file={ca}"))
            .flag(format!("--peer-client-cert-file={other_cert}"))
            .flag(format!("--peer-client-key-file={other_key}"));
        let mut cluster = Cluster::new(program, folder, 2)?;
        cluster.spawn(0)?;
        cluster.spawn(1)?;
        cluster.wait_for_log(0, UNKNOWN_AUTHORITY).await?;
        cluster.wait_for_log(0, BAD_CERTIFICATE).await?;
        cluster.kill_all()?;

        let program = Program::new(ferrod)
            .clients_over_tls()
            .flag(format!("--cert-file={cert}"))
            .flag(format!("--key-file={key}"))
            .flag(format!("--trusted-ca-file={ca}"));
        let setup = Setup::new(program, &folder.join("alone"))?;
        let _member = setup.start()?;
        let save = format!("snapshot save {}", folder.join("backup.db").display());
        let (secure, port, dead) = (setup.endpoint(), setup.client_port(), free_port()?);
        let as_stranger = format!("--cacert={ca} --cert={other_cert} --key={other_key}");
        let check = async |line: String, cause: &str| {
            let said = ctl.fails(&format!("--endpoints={line}"), cause).await?;
            let is_plain = said.matches(cause).count() == 1 && !said.contains("ConnectError");
            ensure!(is_plain, "{line}: {said}");
            Ok(())
        };
        // Each waits for the default time limit.
        tokio::try_join!(
            check(format!("127.0.0.1:{dead} {save}-1"), "refused"),
            check(format!("127.0.0.1:{port} {save}-2"), "only with TLS"),
            check(
                format!("{secure} --cacert={ca} {save}-3"),
                "certificate required"
            ),
            check(
                format!("{secure} --cacert={other_cert} get key"),
                UNKNOWN_AUTHORITY
            ),
            check(
                format!("{secure} {as_stranger} endpoint health"),
                BAD_CERTIFICATE
            ),
        )?;
        Ok(())
    })
}
