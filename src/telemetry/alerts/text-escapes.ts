/**
 * Text of others within an alert, as each kind of place wants it: a cluster and a node name
 * themselves, and what they are called must neither mention a channel, fake a link, begin a header
 * nor steer a terminal. Places that take JSON get data, which is only cut.
 */
import { printable } from '../../base/index.ts'
import type { AlertBackendName } from './notification.ts'

/** Of one value; a message is a sentence. */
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
  // Markdown; mentions are switched off for the whole message.
  discord: (text) => shown(text).replace(/[\\*_~`|<>[\]()#@-]/g, '\\$&'),
  webhook: cut,
  pagerduty: cut,
  file: cut,
}

const SLACK_ENTITIES: Readonly<Record<string, string>> = { '&': '&amp;', '<': '&lt;', '>': '&gt;' }
