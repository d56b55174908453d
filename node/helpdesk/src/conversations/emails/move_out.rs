//! The route that moves a received email to a new ticket.

use crate::conversations::ticket_moves::{check_owner, read_ticket, wait_for};
use actix_web::web::{Data, Json, Path, ReqData};
use channels::email::{FileSource, move_email};
use node_base::http::problem::Problem;
use node_channels::accounts;
use node_channels::email::filtered::email_state;
use node_services::app::App;
use node_services::attachments::read_file;
use node_services::auth::access::Caller;
use node_services::extensions::NodeHost;
use node_services::http::extractors::Answer;
use node_sockets::calls::sessions::{read_session, read_site_session};
use proto::ids::SessionId;
use proto::model::attachment::Attachment;
use proto::version::Feature;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

#[derive(Debug, Deserialize)]
pub struct EmailPath {
    session: String,
    /// The sequence number of the email's first message.
    seq: u64,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct MovedTicket {
    /// The session of the new ticket.
    #[schema(value_type = String)]
    session: SessionId,
    /// Null if the ticket has no number yet.
    number: Option<u64>,
}

struct StoredFiles<'a>(&'a Data<App>);

impl FileSource for StoredFiles<'_> {
    async fn read(&self, session: SessionId, file: &Attachment) -> Result<Vec<u8>, channels::customer::Error> {
        Ok(Box::pin(read_file(self.0, session, file)).await?)
    }
}

pub async fn move_out(app: Data<App>, caller: ReqData<Caller>, path: Path<EmailPath>) -> Answer<MovedTicket> {
    let site = caller.site;
    let view = read_site_session(&app, caller.reader(), &path.session).await?;
    check_owner(&caller, &view)?;
    app.cluster.require(Feature::OpenThreads).map_err(Problem::refused)?;
    let state = email_state(&app, site, view.session).await?;
    let state = state.ok_or_else(|| Problem::refused("this is not an email conversation"))?;
    let account = accounts::find(&app, site, &state.account);
    let account = account.ok_or_else(|| Problem::refused("the thread's mailbox is off or was deleted"))?;
    let host = NodeHost(app.clone());
    let session = Box::pin(move_email(&host, &StoredFiles(&app), &account, view.session, path.seq)).await?;
    // The leader does not push events to the node that proposed them.
    app.hub.deliver_up_to(view.session, read_session(&app, caller.reader(), view.session).await?.head);
    let number = wait_for(async || Ok(read_ticket(&app, caller.reader(), session).await?.number)).await.ok();
    Ok(Json(MovedTicket { session, number }))
}
