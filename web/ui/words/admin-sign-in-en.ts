// Texts for second factors and single sign-on in the admin pages, which are loaded on demand.
import type { Word } from '../words.ts'

export const adminSignInEn = {
  'teammate.revoke_keys': '{warning} The API keys that {name} created will stop working permanently: {keys}.',
  'teammate.role_confirm': 'Change the role of {name}?',
  'teammate.role_warning': 'Only admins and owners can have API keys.',
  'teammate.has_factor': '2FA',
  'teammate.has_sso': 'SSO',
  'teammate.reset_factors': 'Reset second factors',
  'teammate.reset_factors_confirm': 'Reset the second factors of {name}?',
  'teammate.reset_factors_warning':
    "Their authenticator app, passkeys, and recovery codes will be removed, and they'll be signed out on all devices. A password link that they haven't used stops working.",
  'teammate.self_saved': 'Self-saved email',
  'teammate.reset_sign_in': 'Reset sign-in',
  'teammate.reset_sign_in_confirm': 'Reset the sign-in of {name}?',
  'teammate.reset_sign_in_warning':
    "Their password, second factors, single sign-on link, and self-saved email address will be removed. They'll be signed out and will need a new password link.",

  'auth.only_owners': 'Only owners can change these settings.',
  'auth.require_hint':
    'Teammates without a second factor, including you, must sign in again and set up an authenticator app.',
  'auth.sso_hint': 'Let teammates sign in with your OpenID Connect provider.',
  'auth.public_url': 'Everdesk URL',
  'auth.public_url_hint': 'The address at which teammates open Everdesk, without /console/.',
  'auth.redirect': 'Redirect URI',
  'auth.redirect_hint': 'Register a web application with this URI at your provider.',
  'auth.label': 'Provider name',
  'auth.label_hint': 'Shown on the sign-in button.',
  'auth.issuer': 'Issuer URL',
  'auth.client_id': 'Client ID',
  'auth.secret': 'Client secret',
  'auth.secret_saved': 'Leave blank to keep the saved secret.',
  'auth.secret_missing':
    "Single sign-on doesn't work until an owner enters the client secret again. Backups don't include it.",
  'auth.create_agents_for': 'Create agents for this email domain',
  'auth.create_agents_hint':
    'Optional. Anyone at your provider with an address at this domain becomes an agent when they first sign in.',
  'auth.required': 'Require single sign-on',
  'auth.required_hint':
    "Only owners can still use a password. Teammates who haven't linked their account will need a new password link.",
  'auth.trust_provider': "Trust the provider's second factor",
  'auth.trust_provider_hint':
    "Teammates don't have to set up a second factor here if the provider reports that it checked one.",
} satisfies Record<string, Word>
