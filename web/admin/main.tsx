// The entry point of a site's admin pages, which every node serves at `/admin/`.
import { render } from 'preact'
import { ownNode } from '../protocol/nodes.ts'
import { guardDoubleClicks } from '../ui/double-click.ts'
import { preferredLocale } from '../ui/language.ts'
import { App } from './app.tsx'
import { forwardConsent } from './channels/consent.ts'

forwardConsent()
guardDoubleClicks()
render(<App nodes={[ownNode('admin')]} locale={preferredLocale()} />, document.body)
