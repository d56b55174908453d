import type { Word } from '../words.ts'

/** Texts of the form for a mailbox, which are loaded with its code. */
export const adminMailboxEn = {
  'mailbox.choose': 'Choose the mailbox',
  'mailbox.provider': 'Provider',
  'mailbox.provider.gmail': 'Gmail or Google Workspace',
  'mailbox.provider.microsoft': 'Microsoft 365',
  'mailbox.provider.qq': 'QQ Mail',
  'mailbox.provider.netease': '163 Mail',
  'mailbox.provider.aliyun': 'Aliyun Mail for business',
  'mailbox.provider.other': 'Other',
  'mailbox.method': 'Sign-in method',
  'mailbox.method.password': 'Password',
  'mailbox.method.google': 'Google account (OAuth)',
  'mailbox.method.microsoft': 'Microsoft account (OAuth)',
  'mailbox.method.microsoft_app': 'Microsoft app without a user (OAuth)',
  'mailbox.password_help.gmail': 'Turn on 2-Step Verification in the Google account, and create an app password.',
  'mailbox.password_help.microsoft': 'Microsoft 365 accepts no passwords. Choose OAuth.',
  'mailbox.password_help.qq':
    'Turn on IMAP/SMTP in the settings of QQ Mail. Enter the authorization code as the password.',
  'mailbox.password_help.netease':
    'Turn on IMAP/SMTP in the settings of 163 Mail. Enter the authorization code as the password.',
  'mailbox.password_help.aliyun':
    'Have your mail admin allow third-party clients. Enter the security password for them, if the mailbox has one.',
  'mailbox.password_help.other': 'Enter the mailbox that customers write to. Enter servers as host or host:port.',
  'mailbox.oauth_help.google':
    'In Google Cloud, create an OAuth client for a web application with this redirect URI. Make the app internal or publish it, or the sign-in expires after 7 days.',
  'mailbox.oauth_help.microsoft':
    'In Microsoft Entra, register a web app with this redirect URI, and create a client secret. Turn on IMAP and authenticated SMTP for the mailbox.',
  'mailbox.oauth_help.microsoft_app':
    'In Microsoft Entra, register an app with the permissions IMAP.AccessAsApp and SMTP.SendAsApp, and grant admin consent. In Exchange, give its service principal access to the mailbox.',
  'mailbox.redirect_uri': 'Redirect URI',
  'mailbox.trusted_server_hint':
    'The trusted mail server detects forged senders. Unverified senders get no automatic replies. In the source of a received email, copy the name before the semicolon in the first Authentication-Results header, such as mx.google.com.',
  'mailbox.optional.password': 'Needed only if you enter a server that requires it.',
  'mailbox.optional.imap_server': 'Leave empty if your mail server posts emails to Everdesk.',
  'mailbox.optional.smtp_server': "Leave empty to send through the cluster's mail server, if it has one.",
  'mailbox.optional.username': 'Leave empty to sign in with the email address.',
  'mailbox.optional.trusted_authserv': 'If this is empty, no sender is verified.',
  'mailbox.servers': 'Servers',
  'mailbox.signature': 'Signature',
  'mailbox.signature_hint': "Added below agents' replies. You can use {agent} and {site}.",
  'mailbox.threads': 'One conversation per email thread',
  'mailbox.threads_hint': 'If this is off, all emails from a sender share one conversation.',
  'mailbox.sign_in': 'Allow access',
  'mailbox.sign_in_hint': 'Sign in as {address}, and allow Everdesk to read and send its emails.',
  'mailbox.sign_in_google': 'Sign in with Google',
  'mailbox.sign_in_microsoft': 'Sign in with Microsoft',
  'mailbox.authorized': 'Sign-in saved',
  'mailbox.sign_in_failed': 'The sign-in failed.',
  'mailbox.popup_blocked': 'Allow pop-up windows for this page, and try again.',
  'mailbox.needs_https': 'Open this page over HTTPS to sign in.',
  'mailbox.check': 'Test receiving and sending',
  'mailbox.test_hint': 'Everdesk sends an email to this mailbox and waits for it. It opens no conversation.',
  'mailbox.test': 'Send a test email',
  'mailbox.testing': 'Testing… This can take a minute.',
  'mailbox.receiving': 'Receiving',
  'mailbox.sending': 'Sending',
  'mailbox.state.works': 'Works',
  'mailbox.state.signed_in': 'Signed in, but no email was tested',
  'mailbox.state.not_tested': 'Not tested',
  'mailbox.state.failed': 'Failed',
} satisfies Record<string, Word>
