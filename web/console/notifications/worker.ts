// The entry point of `console/notices.js`, the service worker that shows notifications while the console is closed.
import { registerHandlers, type WorkerScope } from './handlers.ts'

registerHandlers(globalThis as unknown as WorkerScope)
