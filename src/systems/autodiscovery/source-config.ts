/** A source as a user has configured it. */
import { hostForUrl } from '../../base/index.ts'
import type { Settings } from '../../settings/index.ts'
import { SourceError } from './source.ts'

type Backend = Settings['autoDiscovery']['backends'][number]

/** As in the settings of a node, whose guide has the meanings. Null and undefined: not given. */
export interface SourceConfig extends Partial<Omit<Backend, 'protocol'>> {
  readonly protocol: string
  /** What is found is dialled by this process. */
  readonly isDialled?: boolean
}

/** @throws SourceError */
export function needed(value: string | null | undefined, name: string): string {
  if (value?.trim()) return value.trim()
  throw new SourceError(`it has no ${name}`)
}

/**
 * URL of the server.
 * @param port that it usually has
 */
export function serverOf(config: SourceConfig, port: number): string {
  const host = config.host ?? 'localhost'
  return host.includes('://')
    ? host.replace(/\/+$/, '')
    : `http://${hostForUrl(host)}:${config.port ?? port}`
}
