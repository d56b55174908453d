//! The routes with which admins and operators reset how an agent signs in.
//! Invariant: after a full reset, the account can be accessed only with a new password link.

use crate::members::change_notice::ChangeNotice;
use crate::members::password_links::addresses;
use crate::{AgentPath, agent_of_site, change_account, changed_by};
use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::web::{Data, Path, ReqData};
use node_base::http::problem::Problem;
use node_channels::mailer::Changed;
use node_helpdesk::names::known_agent;
use node_services::app::App;
use node_services::auth::access::Caller;
use node_services::auth::sign_in_store::{self, Account};
use node_sockets::calls::meta::{catch_up, read_meta};
use proto::ids::AgentId;
use proto::log::command::{AccountChange, ChangedBy};
use proto::model::sign_in::SignInOwner;

type Outcome = Result<HttpResponse, Problem>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Reset {
    Factors,
    /// Resets the second factors, the password, the single sign-on identity, and any address that the agent saved.
    Everything,
}

pub async fn factors(app: Data<App>, caller: ReqData<Caller>, path: Path<AgentPath>) -> Outcome {
    reset(&app, lower_agent(&app, &caller, &path).await?, changed_by(&caller), Reset::Factors).await
}

pub async fn everything(app: Data<App>, caller: ReqData<Caller>, path: Path<AgentPath>) -> Outcome {
    reset(&app, lower_agent(&app, &caller, &path).await?, changed_by(&caller), Reset::Everything).await
}

pub async fn factors_as_operator(app: Data<App>, agent: Path<String>) -> Outcome {
    reset(&app, known_agent(&app, &agent)?, ChangedBy::Operator, Reset::Factors).await
}

pub async fn everything_as_operator(app: Data<App>, agent: Path<String>) -> Outcome {
    reset(&app, known_agent(&app, &agent)?, ChangedBy::Operator, Reset::Everything).await
}

async fn lower_agent(app: &App, caller: &Caller, path: &AgentPath) -> Result<AgentId, Problem> {
    catch_up(app).await;
    let agent = agent_of_site(app, caller, path)?;
    if read_meta(app, |state| state.agents.get(&agent).is_none_or(|row| row.role >= caller.role()))? {
        return Err(Problem::new(StatusCode::FORBIDDEN, "you can reset only someone with a lower role than yours"));
    }
    Ok(agent)
}

async fn reset(app: &App, agent: AgentId, by: ChangedBy, what: Reset) -> Outcome {
    let notice = ChangeNotice::prepare(app, agent).await;
    if what == Reset::Everything {
        change_account(app, agent, by, AccountChange::Password(String::new())).await?;
    }
    // This also checks the caller's permission, and invalidates tickets that could otherwise set up a new factor.
    change_account(app, agent, by, AccountChange::EndLogins).await?;
    if what == Reset::Everything {
        addresses::remove_self_saved(app, agent).await?;
    }
    sign_in_store::update::<Account, _>(app, SignInOwner::Agent(agent), |stored| {
        (stored.record.factors, stored.record.enrolled_by, stored.secret) = Default::default();
        if what == Reset::Everything {
            (stored.identity, stored.record.issuer) = (None, None);
        }
        Ok(())
    })
    .await?;
    // Someone may have signed in, or requested a link, with what was just removed.
    change_account(app, agent, by, AccountChange::EndLogins).await?;
    notice.send(app, Changed::Methods);
    Ok(HttpResponse::NoContent().finish())
}
