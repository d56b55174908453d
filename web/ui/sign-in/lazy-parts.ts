// The parts of the sign-in pages that are loaded on demand, together with their texts.
import { lazy } from '../lazy.tsx'

export const OtherMethods = lazy(() => import('./other-methods.tsx').then(file => file.OtherMethods))
export const SecondStep = lazy(() => import('./second-step.tsx').then(file => file.SecondStep))
export const SsoButton = lazy(() => import('./sso-button.tsx').then(file => file.SsoButton))
