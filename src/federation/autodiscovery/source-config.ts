/** The user's configuration of a discovery source. */
import { hostForUrl } from '../../core/base/index.ts'
import type { Settings } from '../../core/settings/index.ts'
import { SourceError } from './source.ts'

type Backend = Settings['autoDiscovery']['backends'][number]

/**
 * The options are the same as in the node settings, and the settings guide describes them. Null and
 * undefined both mean that an option is not set.
 */
export interface SourceConfig extends Partial<Omit<Backend, 'protocol'>> {
  readonly protocol: string
  /** Whether this process will dial the nodes that the source finds. */
  readonly isDialled?: boolean
}

/**
 * Returns the trimmed value of a required option.
 * @throws {SourceError} If the option is missing or blank.
 */
export function needed(value: string | null | undefined, name: string): string {
  if (value?.trim()) return value.trim()
  throw new SourceError(`it has no ${name}`)
}

/**
 * Returns the URL of the source's server.
 * @param port The server's default port.
 */
export function serverOf(config: SourceConfig, port: number): string {
  const host = config.host ?? 'localhost'
  return host.includes('://')
    ? host.replace(/(?<!\/)\/+$/, '')
    : `http://${hostForUrl(host)}:${config.port ?? port}`
}
