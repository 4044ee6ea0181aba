/**
 * Escapes untrusted text in an alert for each kind of destination. Clusters and nodes choose their
 * own names, and a name must not be able to mention a channel, fake a link, inject a header or
 * control a terminal. For destinations that accept JSON, text is only truncated.
 */
import { printable } from '../../base/index.ts'
import type { AlertBackendName } from './notification.ts'

/** Maximum length of one value. An alert message is only one sentence. */
const CHARACTERS_MAX = 500

export function textFor(backend: AlertBackendName, text: string): string {
  return ESCAPES[backend](text)
}

const shown = (text: string): string => printable(text, CHARACTERS_MAX)
const cut = (text: string): string =>
  text.length > CHARACTERS_MAX ? printable(text, CHARACTERS_MAX) : text

const ESCAPES: Readonly<Record<AlertBackendName, (text: string) => string>> = {
  console: shown,
  email: shown,
  // https://docs.slack.dev/messaging/formatting-message-text#escaping
  slack: (text) =>
    shown(text).replace(/[&<>]/g, (character) => SLACK_ENTITIES[character] as string),
  // Escape Markdown. Mentions are disabled separately, for the whole message.
  discord: (text) => shown(text).replace(/[\\*_~`|<>[\]()#@-]/g, '\\$&'),
  webhook: cut,
  pagerduty: cut,
  file: cut,
}

const SLACK_ENTITIES: Readonly<Record<string, string>> = { '&': '&amp;', '<': '&lt;', '>': '&gt;' }
