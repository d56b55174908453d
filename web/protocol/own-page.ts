// Starts the panel as a page of its own: a chat link, or the chat of an app.
import { openChatLink, reloadOnUserChange } from './chat-link.ts'
import type { StartChat } from './host.ts'

export async function openOwnPage(startChat: StartChat, site: string): Promise<ReturnType<StartChat>> {
  if (new URLSearchParams(location.search).has('app'))
    return (await import('./app/app-page.ts')).openAppPage(startChat, site)
  const { options, page, text } = openChatLink()
  const started = startChat(options, null)
  reloadOnUserChange(started.chat)
  started.chat.visit(page)
  void started.chat.enroll()
  if (text) started.host.handleCommand(['prefill', text])
  return started
}
