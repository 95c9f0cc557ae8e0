//! `doctor`: what is wrong with a cluster, and what to do about it. It only reads.

use ferrod_dashboard::internal::Severity;

use crate::Error;
use crate::cli::Plain;
use crate::print::Diagnosis;
use crate::session::Session;
use crate::survey::Surveyor;

pub(super) async fn run(args: Plain, session: &mut Session<'_, '_>) -> Result<(), Error> {
    if !args.words.is_empty() {
        return Err(Error::bad_arguments(
            "doctor takes no arguments; name members with --endpoints",
        ));
    }
    let settings = session.settings(&[])?.discovered().await?;
    if settings.endpoints.is_empty() {
        return Err(Error::Connection(ferrod_client::Error::NoEndpoint));
    }
    let style = settings.style;
    let diagnosis = Diagnosis::of(&Surveyor::new(settings).survey().await.overview);
    session.show(&diagnosis, &style)?;
    match diagnosis.count(Severity::Problem) {
        0 => Ok(()),
        _ => Err(Error::Reported),
    }
}
