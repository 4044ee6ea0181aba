/** Turns the environment of an application into that of the node which watches it. */

import { randomBytes } from 'node:crypto'
import { asServiceName } from '../../core/base/index.ts'
import {
  givenByEnvironment,
  type Subsystem,
  subsystemOfVariable,
} from '../../core/settings/index.ts'

type Environment = Readonly<Record<string, string | undefined>>

export interface WatchSettings {
  readonly environment: Environment
  /** Whether the user has asked for the node's log on standard error. */
  readonly isLogged: boolean
  readonly remarks: readonly string[]
  /** Only operators see stacks, so a node without a monitoring token gets a random one. */
  readonly token: string | undefined
}

/**
 * These would write into the application's database or folder, or need an orderly stop, which a
 * node cannot have without handling the application's signals.
 */
const UNUSED_SUBSYSTEMS: readonly (Subsystem | undefined)[] = [
  ...(['persistence', 'queue', 'cache', 'raft', 'dns', 'proposals', 'ledger'] as const),
  ...(['autodiscovery', 'tracing'] as const),
]
const UNUSED = ['DEVELOPMENT', 'SUPERVISED', 'MONITORING_ENABLED']
/** The first process of an application has these addresses. */
const OF_PARENT = ['PORT', 'LISTEN', 'ADVERTISED_URLS', 'MONITORING_PORT']
const PREFIX = /^MPREG_(?:DEFAULTS__)?/

export function watchSettings(
  given: Environment,
  { isChild, program }: { readonly isChild: boolean; readonly program: string },
): WatchSettings {
  const names = Object.keys(given).filter((name) => PREFIX.test(name) && given[name]?.trim())
  const keyOf = (name: string): string => name.replace(PREFIX, '')
  // In production, personal tokens need this choice.
  const choosesMemory = (name: string): boolean =>
    keyOf(name) === 'PERSISTENCE_CONFIG__MODE' && given[name]?.trim() === 'memory'
  const unused = names.filter(
    (name) =>
      UNUSED.includes(keyOf(name)) ||
      (UNUSED_SUBSYSTEMS.includes(subsystemOfVariable(`MPREG_${keyOf(name)}`)) &&
        !choosesMemory(name)),
  )
  const used = names.filter(
    (name) => !unused.includes(name) && !(isChild && OF_PARENT.includes(keyOf(name))),
  )
  const hasToken = used.some((name) => keyOf(name) === 'NODE_MONITORING_TOKEN')
  const token = hasToken ? undefined : randomBytes(32).toString('hex')
  const name = given.MPREG_NAME?.trim() || given.MPREG_DEFAULTS__NAME?.trim()
  const environment: Record<string, string | undefined> = {
    MPREG_DEFAULTS__NODE_MONITORING_TOKEN: token,
    MPREG_DEFAULTS__NAME: program,
    MPREG_DEFAULTS__SERVICE: name && asServiceName(name),
    MPREG_DEFAULTS__MONITORING_HOST: '127.0.0.1',
    ...Object.fromEntries(used.map((name) => [name, given[name]])),
    // The action `restart` would end the process with an exit code of its own.
    MPREG_SUPERVISED: 'false',
  }
  // The processes of an application may form a cluster, in which each node needs its own name.
  if (isChild)
    environment.MPREG_NAME = `${environment.MPREG_NAME ?? environment.MPREG_DEFAULTS__NAME}-${process.pid}`
  const unknown = givenByEnvironment(environment).warnings
  return {
    environment,
    token,
    isLogged: used.some((name) => /^LOG_(?:LEVEL|DEBUG_SCOPES)$/.test(keyOf(name))),
    remarks: [...(unused.length > 0 ? [`It does not use ${unused.join(', ')}`] : []), ...unknown],
  }
}
