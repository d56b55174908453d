//! The routes for bots, the knowledge base, LLM connectors and agent assist.

use actix_web::web;
use node_bots::settings::BotSettings;
use node_bots::sources::SourceSettings;
use node_helpdesk::bots::{
    actions, assist, bulk, connectors, conversations, entries, first_questions, import, reports, reviews, settings,
    sources,
};
use node_services::auth::access::{Access, Scope};
use node_services::http::route::Route;
use proto::log::command::AgentRole::{Admin, Agent, Supervisor, Viewer};

pub(crate) fn bot_routes() -> Vec<Route<Access>> {
    let (read, write) = (Access::new(Supervisor, Scope::ReadDesk), Access::new(Admin, Scope::WriteSettings));
    let (bot, model) = ("/v1/bots/{name}", "/v1/bots/{name}/model");
    let report = Access::new(Viewer, Scope::ReadReports).except_agents();
    vec![
        Route::get("/v1/bots", read, "bots list", "List bots", || web::get().to(settings::list))
            .answers::<settings::BotList>(200),
        Route::put(bot, write, "bots set", "Create or update a bot", || web::put().to(settings::set))
            .audited()
            .takes::<BotSettings>()
            .answers::<settings::BotView>(200),
        Route::delete(bot, write, "bots remove", "Delete a bot", || web::delete().to(settings::remove)).audited(),
        // A test can call the bot's LLM, which costs tokens.
        Route::post(
            "/v1/bots/{name}/test",
            Access::new(Supervisor, Scope::WriteDesk),
            "bots test",
            "Test a bot with a question",
            || web::post().to(settings::test),
        )
        .unaudited()
        .once()
        .takes::<settings::BotTestBody>()
        .answers::<settings::BotTest>(200),
        Route::get(
            "/v1/bots/{name}/questions",
            Access::new(Supervisor, Scope::ReadConversations),
            "bots questions",
            "List recent first questions to test a bot with",
            || web::get().to(first_questions::list),
        )
        .answers::<first_questions::FirstQuestions>(200),
        Route::put(
            "/v1/bots/{name}/mode",
            Access::new(Supervisor, Scope::WriteSettings),
            "bots set-mode",
            "Set whether a bot's LLM decides",
            || web::put().to(settings::set_mode),
        )
        .audited()
        .takes::<settings::BotModeBody>()
        .answers::<settings::BotView>(200),
        Route::get("/v1/bots/{name}/evaluation", read, "bots evaluate", "Cross-validate a bot's entries", || {
            web::get().to(settings::evaluate)
        })
        .also(&[422])
        .answers::<matcher::Report>(200),
        Route::put(model, write, "bots set-model", "Upload a model file (send the file as the body)", || {
            web::put().to(settings::set_model)
        })
        .audited()
        .takes_file()
        .once()
        .answers::<settings::BotView>(200),
        Route::delete(model, write, "bots remove-model", "Remove a bot's model file", || {
            web::delete().to(settings::remove_model)
        })
        .audited(),
        Route::get("/v1/reports/bots", report, "reports bots", "Get a report on bots", || {
            web::get().to(reports::bot_report)
        })
        .query::<reports::BotReportQuery>()
        .answers::<reports::BotReport>(200),
    ]
}

pub(crate) fn knowledge_routes() -> Vec<Route<Access>> {
    let (read, write) = (Access::new(Viewer, Scope::ReadDesk), Access::new(Admin, Scope::WriteDesk));
    let (all, one) = ("/v1/knowledge", "/v1/knowledge/{name}");
    vec![
        Route::get(all, read, "knowledge list", "List or search knowledge base entries", || {
            web::get().to(entries::list)
        })
        .query::<entries::EntriesQuery>()
        .answers::<entries::EntryPage>(200),
        Route::put(all, write, "knowledge import", "Import entries (send the file as the body)", || {
            web::put().to(import::import)
        })
        .audited()
        .query::<import::ImportQuery>()
        .takes_file()
        .once()
        .answers::<import::ImportResult>(200),
        Route::post(all, write, "knowledge change", "Change or delete many entries", || web::post().to(bulk::change))
            .audited()
            .takes::<bulk::EntryChanges>()
            .answers::<bulk::ChangedEntries>(200),
        Route::get(one, read, "knowledge get", "Get an entry", || web::get().to(entries::get_entry))
            .answers::<entries::EntryView>(200),
        Route::put(one, write, "knowledge set", "Create or replace an entry", || web::put().to(entries::set))
            .audited()
            .takes::<knowledge::Entry>()
            .answers::<entries::SavedEntry>(200),
        Route::delete(one, write, "knowledge remove", "Delete an entry", || web::delete().to(entries::remove))
            .audited(),
        Route::get(
            "/v1/reviews",
            Access::new(Supervisor, Scope::ReadConversations),
            "reviews list",
            "List questions that bots could not answer",
            || web::get().to(reviews::list),
        )
        .answers::<reviews::ReviewQueue>(200),
        Route::post("/v1/reviews/dismiss", write, "reviews dismiss", "Remove questions from the review queue", || {
            web::post().to(reviews::dismiss)
        })
        .audited()
        .takes::<reviews::DismissReviewsBody>(),
    ]
}

pub(crate) fn source_routes() -> Vec<Route<Access>> {
    let (read, write) = (Access::new(Supervisor, Scope::ReadSources), Access::new(Admin, Scope::WriteSources));
    let one = "/v1/knowledge-sources/{name}";
    vec![
        Route::get("/v1/knowledge-sources", read, "sources list", "List knowledge sources", || {
            web::get().to(sources::list)
        })
        .answers::<sources::SourceList>(200),
        Route::put(one, write, "sources set", "Create, update or refresh a knowledge source", || {
            web::put().to(sources::set)
        })
        .audited()
        .query::<sources::SourceQuery>()
        .takes::<SourceSettings>()
        .answers::<sources::SourceView>(200),
        Route::delete(one, write, "sources remove", "Delete a knowledge source", || web::delete().to(sources::remove))
            .audited(),
    ]
}

pub(crate) fn action_routes() -> Vec<Route<Access>> {
    let (read, write) = (actions::read_access(), actions::write_access());
    let one = "/v1/bot-actions/{name}";
    vec![
        Route::get("/v1/bot-actions", read, "actions list", "List bot actions", || web::get().to(actions::list))
            .answers::<actions::BotActionList>(200),
        Route::put(one, write, "actions set", "Create or update a bot action", || web::put().to(actions::set))
            .audited()
            .takes::<actions::BotActionBody>()
            .answers::<actions::BotActionView>(200),
        Route::delete(one, write, "actions remove", "Delete a bot action", || web::delete().to(actions::remove))
            .audited(),
        Route::post(
            "/v1/bot-actions/{name}/test",
            write,
            "actions test",
            "Send a bot action's request as a test",
            || web::post().to(actions::test),
        )
        .audited()
        .takes::<actions::BotActionTestBody>()
        .answers::<actions::BotActionTest>(200),
    ]
}

pub(crate) fn connector_routes() -> Vec<Route<Access>> {
    // Like a webhook, a connector sends conversations to a URL that its creator chooses.
    let (read, write) = (Access::new(Supervisor, Scope::ReadLlms), Access::new(Admin, Scope::WriteLlms));
    let one = "/v1/connectors/{name}";
    vec![
        Route::get("/v1/connectors", read, "connectors list", "List LLM connectors", || {
            web::get().to(connectors::list)
        })
        .answers::<connectors::ConnectorList>(200),
        Route::put(one, write, "connectors set", "Create or update an LLM connector", || {
            web::put().to(connectors::set)
        })
        .audited()
        .takes::<connectors::ConnectorBody>()
        .answers::<connectors::ConnectorView>(200),
        Route::delete(one, write, "connectors remove", "Delete an LLM connector", || {
            web::delete().to(connectors::remove)
        })
        .audited(),
        Route::post("/v1/connectors/{name}/test", write, "connectors test", "Test the connection to an LLM", || {
            web::post().to(connectors::test)
        })
        .audited()
        .once()
        .answers::<connectors::ConnectorTest>(200),
    ]
}

pub(crate) fn assist_routes() -> Vec<Route<Access>> {
    let (read, write) = (Access::new(Agent, Scope::ReadConversations), Access::new(Agent, Scope::WriteConversations));
    let (own, keys_only) = (Access::new(Agent, Scope::Nothing), Access { role: None, ..write });
    vec![
        Route::post(
            "/v1/conversations/{session}/takeover",
            own,
            "conversations take-over",
            "Take over a conversation from its bot",
            || web::post().to(conversations::take_over),
        )
        .unaudited()
        .once(),
        Route::post(
            "/v1/conversations/{session}/answers",
            keys_only,
            "conversations answer",
            "Answer a question as a custom bot",
            || web::post().to(conversations::answer),
        )
        .unaudited()
        .once()
        .takes::<conversations::BotAnswerBody>(),
        Route::post(
            "/v1/conversations/{session}/suggestions",
            read,
            "conversations suggest",
            "Suggest replies from the knowledge base",
            || web::post().to(assist::suggestions),
        )
        .unaudited()
        .once()
        .takes::<assist::SuggestionsBody>()
        .answers::<assist::Suggestions>(200),
        Route::get("/v1/assist", read, "assist status", "Check whether agent assist is on", || {
            web::get().to(assist::status)
        })
        .answers::<assist::AssistStatus>(200),
        Route::post(
            "/v1/conversations/{session}/assist",
            own,
            "conversations assist",
            "Draft, rewrite, summarize or translate with an LLM",
            || web::post().to(assist::assist),
        )
        .unaudited()
        .once()
        .takes::<assist::AssistBody>()
        .sends(&["text/event-stream"]),
    ]
}
