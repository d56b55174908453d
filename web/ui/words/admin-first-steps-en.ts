import type { Word } from '../words.ts'

/** Texts of empty admin pages, and of their examples. */
export const adminFirstStepsEn = {
  'first_step.labels': 'No labels yet',
  'first_step.labels_text':
    'Start with your most common topics, such as refund or shipping. You can then filter conversations and reports by label.',
  'first_step.attributes': 'No fields yet',
  'first_step.attributes_text':
    'Add a detail that agents need, such as Plan or Order number. It appears next to the conversation.',
  'first_step.canned': 'No canned replies yet',
  'first_step.canned_text':
    'Start with the answer that your team types most often, such as your return policy, or import a spreadsheet.',
  'first_step.automations': 'No rules yet',
  'first_step.automations_text': 'Create your own rule, or start from an example below.',
  'first_step.macros': 'No macros yet',
  'first_step.macros_text': 'For example, one macro can thank the customer, add a label, and resolve the conversation.',
  'first_step.triggers': 'No triggers yet',
  'first_step.triggers_text': 'Start from an example, or write your own message. Nothing is sent until you save it.',
  'first_step.blocklist': 'Nothing is blocked',
  'first_step.blocklist_text': 'Add the IP range of an abusive visitor, or a word that appears only in spam.',
  'first_step.webhooks': 'No webhooks yet',
  'first_step.webhooks_text':
    'Enter a URL of your own system, such as your CRM, and choose the events that it receives.',
  'first_step.api_keys': 'No API keys yet',
  'first_step.api_keys_text': 'Create one key for each system, so that you can revoke it without affecting the others.',
  'first_step.plugins': 'No plug-ins yet',
  'first_step.plugins_text': 'Start with a sample, or upload your own module.',
  'first_step.experiments': 'No experiments yet',
  'first_step.experiments_text':
    'For example, show a new greeting to half of your visitors, and see whether more of them start a chat.',

  'trigger_example.pricing': 'Pricing questions',
  'trigger_example.pricing_about': 'After 30 seconds on a pricing page',
  'trigger_example.pricing_text': 'Do you have questions about our prices? We are happy to help.',
  'trigger_example.checkout': 'Checkout help',
  'trigger_example.checkout_about': 'After a minute at the checkout',
  'trigger_example.checkout_text': 'Do you need help with your order?',
  'trigger_example.returning': 'Welcome back',
  'trigger_example.returning_about': 'From the third visit',
  'trigger_example.returning_text': 'Welcome back! Can we help you find something?',
  'plugin_sample.card-filter': 'Card number filter',
  'plugin_sample.card-filter_about': 'Masks payment card numbers in messages',
  'plugin_sample.order-lookup': 'Order lookup',
  'plugin_sample.order-lookup_about': 'Lets a bot answer with the order status from your shop',
  'plugin_sample.feishu-approval': 'Feishu approval',
  'plugin_sample.feishu-approval_about': 'Starts an approval when a conversation gets the label refund',
} satisfies Record<string, Word>
