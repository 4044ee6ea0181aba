/**
 * Removes a channel's secrets from messages about that channel.
 *
 * Backend responses and errors end up in statistics and logs, and a server may echo a token or a
 * URL in them. Every config value is treated as a secret unless its key is known to be public, and
 * every occurrence is masked.
 */
import type { ChannelConfig } from '../../../core/telemetry/index.ts'

/**
 * Config keys whose values are not masked. They help to explain errors and are of no use to an
 * attacker.
 */
const PUBLIC_KEYS: ReadonlySet<string> = new Set([
  'smtp_server',
  'smtp_port',
  'sender',
  'recipient',
  'recipients',
  'path',
  'timeout',
])

/** Shorter values are not masked, because they would match ordinary words. */
const SECRET_CHARACTERS_MIN = 4
/** Maximum depth to which a config is searched. The built-in backends use two levels. */
const DEPTH_MAX = 4

/** Returns a function that masks the secrets of `config` in a string. */
export function createRedactor(config: ChannelConfig): (text: string) => string {
  const secrets = new Set<string>()
  for (const [key, value] of Object.entries(config))
    if (!PUBLIC_KEYS.has(key)) collect(value, secrets, DEPTH_MAX)
  // Replace the longest secrets first, so that a whole URL is masked before its path is.
  const ordered = [...secrets]
    .filter(({ length }) => length >= SECRET_CHARACTERS_MIN)
    .sort((a, b) => b.length - a.length)
  return (text) => ordered.reduce((masked, secret) => masked.replaceAll(secret, '***'), text)
}

function collect(value: unknown, secrets: Set<string>, depth: number): void {
  if (typeof value === 'object' && value !== null && depth > 0) {
    for (const member of Object.values(value)) collect(member, secrets, depth - 1)
  }
  if (typeof value !== 'string') return
  secrets.add(value)
  // Also mask each word, such as the token in `Authorization: Bearer abc`.
  for (const part of value.split(/\s+/)) secrets.add(part)
  const url = URL.parse(value)
  if (url === null) return
  for (const part of [url.href, url.pathname + url.search, url.search, url.username, url.password])
    secrets.add(part)
  // The last path segment of a webhook URL is its token.
  secrets.add(url.pathname.slice(url.pathname.lastIndexOf('/') + 1))
}
