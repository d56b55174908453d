// The AssemblyScript SDK for Everdesk plug-ins.
export { Identity, Input, Response, Session } from './input'
export { Json } from './json'
export { Output, Request } from './output'
