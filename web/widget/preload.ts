// Loads the small lazy parts when the panel opens. Scripts come only from the node that served the page, which may be
// down by the time that the visitor needs them.
void Promise.allSettled([
  import('./alerts.tsx'),
  import('./articles.tsx'),
  import('./earlier.tsx'),
  import('./last-conversation.tsx'),
  import('./opening.ts'),
  import('./pre-chat/pre-chat-form.tsx'),
  import('../protocol/shrink-photo.ts'),
  import('../ui/emoji-picker.tsx'),
  import('../ui/image-viewer.tsx'),
  import('../ui/transcript.ts'),
])

export {}
