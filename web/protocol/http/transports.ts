// Loaded only when WebSockets do not work.
export { connectEventStream } from './event-stream.ts'
export { connectPolling } from './polling.ts'
