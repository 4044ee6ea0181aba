/** A database that the command line or the environment names in place of a node. */
import { printable } from '../output/lines.ts'
import { CommandFailure } from '../output/outcome.ts'
import { environmentText } from './option-values.ts'

export interface Database {
  readonly url: string
  /** Where the URL came from, for messages. */
  readonly source: string
  readonly cluster?: string | undefined
  /** Set if the user asks for the database itself, and not for the nodes that run on it. */
  readonly isMeant?: boolean
  readonly isFromFile?: boolean
}

export function isPostgresUrl(url: string): boolean {
  return /^postgres(?:ql)?:\/\//i.test(url)
}

/** Returns the database if one stands where the URL of a node belongs. */
export function meantDatabase(url: string | undefined, source = '--url'): Database | undefined {
  if (url === undefined || !isPostgresUrl(url)) return undefined
  return { url, source, cluster: environmentText('MPREG_CLUSTER_ID'), isMeant: true }
}

export function noNodeFailure({ cluster, source }: Database, ...more: string[]): CommandFailure {
  return new CommandFailure([
    `No node${cluster ? ` of cluster ${printable(cluster)}` : ''} is running on the database of ${source}. Start your application or its worker, or name a node with --url.`,
    ...more,
  ])
}
