// `console/notices.js`: the service worker that shows notices while no page of the console is open.
import { registerHandlers, type WorkerScope } from './handlers.ts'

registerHandlers(globalThis as unknown as WorkerScope)
