/** A node's display name is its `name` setting or, if that is unset, its host and port. */
import { maskCredentials } from '../base/index.ts'

const DEFAULTS: ReadonlySet<string> = new Set(['', 'NO NAME PROVIDED', 'MPREG Server'])

export function nodeName(name: string | undefined, nodeId: string): string {
  return name === undefined || DEFAULTS.has(name.trim())
    ? maskCredentials(nodeId).replace(/^\w+:\/\//, '')
    : name
}

/** Returns the configured name, or an empty string if the node has none. */
export function givenName(name: string): string {
  return DEFAULTS.has(name.trim()) ? '' : name.slice(0, NAME_MAX)
}

export interface Deployment {
  /** The name that the instances of the application share. A Python node has none. */
  readonly service?: string | undefined
  /** The release of the application. */
  readonly release?: string | undefined
  /** Whether the node's queues are those of its whole cluster, in PostgreSQL. */
  readonly sharesQueues?: boolean | undefined
  /** Whether the node keeps its history of measurements on its own disk. */
  readonly storesHistory?: boolean | undefined
}

/**
 * Returns the labels of the node's report function, from which other nodes learn its name and
 * version.
 */
export function labelsOf(
  name: string,
  version: string,
  { release, service, sharesQueues, storesHistory }: Deployment = {},
): string[] {
  return [
    `${VERSION}${version}`,
    JUDGE_LABEL,
    ...JUDGES_ALL_KINDS_LABELS,
    ...(DEFAULTS.has(name.trim()) ? [] : [`${NAME}${name.slice(0, NAME_MAX)}`]),
    ...(release ? [`${RELEASE}${release.slice(0, NAME_MAX)}`] : []),
    ...(service ? [`${SERVICE}${service}`] : []),
    ...(sharesQueues ? [SHARED_QUEUES] : []),
    ...(storesHistory ? [STORED_HISTORY] : []),
  ]
}

export function reportIn(labels: readonly string[]): Deployment & {
  readonly name?: string
  readonly version?: string
  readonly isDrained: boolean
  /** Whether the node records the calls that it runs in a table of measurements. */
  readonly measuresWork: boolean
} {
  const after = (start: string): string | undefined =>
    labels.find((label) => label.startsWith(start))?.slice(start.length)
  const [name, version, service] = [after(NAME), after(VERSION), after(SERVICE)]
  return {
    ...(name !== undefined && { name }),
    ...(version !== undefined && { version }),
    ...(service !== undefined && { service }),
    release: after(RELEASE),
    sharesQueues: labels.includes(SHARED_QUEUES),
    ...(labels.includes(STORED_HISTORY) && { storesHistory: true }),
    isDrained: labels.includes(DRAINED_LABEL),
    measuresWork: labels.includes(JUDGE_LABEL),
  }
}

/** Marks a node that accepts summaries of other nodes' work. */
export const JUDGE_LABEL = 'judge'
/** Nodes of 0.8.0 send all kinds of work only to a judge that also has these labels. */
const JUDGES_ALL_KINDS_LABELS = ['judge-2', 'judge-3']
export const DRAINED_LABEL = 'node-state=drained'
const NAME = 'node-name='
const VERSION = 'node-version='
const RELEASE = 'node-release='
const SERVICE = 'node-service='
const SHARED_QUEUES = 'node-queues=shared'
const STORED_HISTORY = 'node-history=stored'
const NAME_MAX = 100

/** @param reports The catalog's entries of the function with which each node reports on itself. */
export function isNodeDrained(
  reports: readonly { readonly node_id: string; readonly tags: readonly string[] }[],
  nodeId: string,
): boolean {
  return reports.some(({ node_id, tags }) => node_id === nodeId && tags.includes(DRAINED_LABEL))
}
