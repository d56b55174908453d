// The parts that are loaded on demand, in one file.
import './channel.css'

export { DeliveryState } from './delivery-state.tsx'
export { ReplyWindow } from './reply-window.tsx'
