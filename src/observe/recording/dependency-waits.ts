/** Says who waits for a dependency or for one of its pools, and who has the pool's connections. */
import { hostname } from 'node:os'
import { isLoopbackHost } from '../../core/base/index.ts'
import {
  type OpenWait,
  type RunningCode,
  type WaitReport,
  waitIds,
} from '../../core/telemetry/index.ts'
import {
  WAIT_FOR_CONNECTION,
  WAIT_FOR_EXIT,
  WAIT_FOR_GREETING,
  WAIT_FOR_LOOKUP,
  WAIT_FOR_REST,
  WAIT_FOR_SOCKET,
} from '../../core/wire/index.ts'
import type { OpenRequest } from './open-requests.ts'
import { RECEIVING } from './outgoing-requests.ts'

/** This is the limit of Linux. A pooler gives its clients 32 random bits in place of an id. */
const PID_MAX = 2 ** 22
const AWAITED: ReadonlyMap<string | undefined, string> = new Map([
  [WAIT_FOR_LOOKUP, 'the name lookup of'],
  [WAIT_FOR_CONNECTION, 'a new connection to'],
  [WAIT_FOR_GREETING, 'the greeting of'],
  [WAIT_FOR_REST, `${WAIT_FOR_REST} from`],
])

/**
 * @param databaseServers The names of the nodes' own database, whose sessions they can see.
 * @param inspected The names of other servers whose sessions are in the report.
 */
export function reportDependencies(
  report: WaitReport,
  open: readonly OpenRequest[],
  databaseServers: readonly string[],
  inspected: readonly string[] = [],
): void {
  // A hold precedes its queries. They belong to the holder even if its request has timed out.
  const holders = new Map<object | undefined, RunningCode>()
  for (const request of open) {
    const { connection, labels, name, operation, pool, scope, sinceMs } = request
    const code = holders.get(connection) ?? report.codeOf({ scope, label: labels.caller, sinceMs })
    const ms = report.nowMs - sinceMs
    // An HTTP agent and Postgres.js do not show their pool, so each server counts as having one.
    const poolId = report.localId(pool ?? name)
    if (waitsForPool(request)) {
      code.waits.push(poolWait(name, poolId, ms))
      continue
    }
    const server = inspected.find((one) => one === name)
    const isOfDatabase = server !== undefined || databaseServers.includes(name)
    const pid = isOfDatabase ? pidOf(request) : undefined
    // Without a process id, a query is recognised in the database by the time at which it began.
    const isAnonymous = isOfDatabase && pid === undefined && operation === 'request'
    const on = isAnonymous && { on: waitIds.statements(report.at - ms / 1000, server) }
    if (operation !== 'hold') code.waits.push({ ...serverWait(request, ms), ...on })
    if (holders.has(connection)) continue
    code.holds.push({ id: poolId, ms })
    if (pid !== undefined) code.holds.push({ id: waitIds.session(pid, server), ms })
    if (operation === 'hold' && connection !== undefined) holders.set(connection, code)
  }
}

function pidOf({ connection }: OpenRequest): number | undefined {
  const pid = connection?.processID ?? 0
  return pid > 0 && pid <= PID_MAX ? pid : undefined
}

/** A request for which the pool is opening a connection has its place, and waits for the server. */
function waitsForPool({ operation, waitsFor }: OpenRequest): boolean {
  const reason = waitsFor?.()
  return operation === 'acquire' ? reason === undefined : reason === WAIT_FOR_SOCKET
}

function poolWait(name: string, on: string, ms: number): OpenWait {
  const text = `a connection of the pool to ${name}`
  return {
    kind: 'pool',
    name,
    on,
    ms,
    text,
    held_by: 'The connections are held by',
    if_normal: 'release the connection meanwhile or enlarge the pool',
  }
}

function serverWait({ name, operation, waitsFor }: OpenRequest, ms: number): OpenWait {
  const reason = operation === 'acquire' ? WAIT_FOR_CONNECTION : waitsFor?.()
  if (reason === RECEIVING)
    return { kind: 'stream', name, ms, text: `the end of a stream from ${name}`, is_fault: false }
  if (reason === WAIT_FOR_EXIT)
    return {
      ...{ kind: 'dependency', name, ms, text: `the exit of ${name}` },
      remedy: `Give ${name} a timeout. A program that does not exit may be waiting for input, or for its output to be read.`,
    }
  return {
    ...{ kind: 'dependency', name, ms },
    ...(isLoopbackHost(name.replace(/:\d+$/, '')) && { place: hostname() }),
    text: `${AWAITED.get(reason) ?? 'an answer from'} ${name}`,
    remedy:
      reason === WAIT_FOR_LOOKUP
        ? `Time a lookup of ${name} on that machine. If it is slow, check the name servers. Otherwise the thread pool of Node.js is full.`
        : `Look at the server ${name} itself, or ask those who run it. Give the requests to it a timeout.`,
  }
}
