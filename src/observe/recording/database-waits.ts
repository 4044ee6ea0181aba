/** Reports the sessions of the nodes' database that wait for a lock or block another session. */
import type { LockingSession } from '../../core/storage/index.ts'
import { type Activity, type WaitReport, waitIds } from '../../core/telemetry/index.ts'
import { OWN_DATABASE } from '../../core/wire/index.ts'

/** When a statement may have been sent, counted from the start of its wait. */
const SENT_SECONDS = [-0.75, -0.5, -0.25, 0, 0.25]

/**
 * Any one blocker is enough to hold a session up, so only the oldest transaction is followed.
 * @param readAt When the sessions were read, in Unix seconds.
 */
export function reportSessions(
  report: WaitReport,
  sessions: readonly LockingSession[],
  readAt: number,
): void {
  const byPid = new Map(sessions.map((session) => [session.pid, session]))
  const ageOf = ({ pid, transactionMs, waitedMs }: LockingSession): number => {
    // A transaction whose start is hidden is taken to be as old as the waits that it causes.
    const blocked = () => sessions.filter(({ blockers }) => blockers.includes(pid))
    return transactionMs ?? Math.max(waitedMs ?? 0, ...blocked().map((one) => one.waitedMs ?? 0))
  }
  const ages = new Map(sessions.map((session) => [session, Math.max(0, ageOf(session))]))
  const oldestBlockerOf = (session: LockingSession): LockingSession | undefined =>
    blockersOf(session, byPid).sort((a, b) => (ages.get(b) ?? 0) - (ages.get(a) ?? 0))[0]
  const blockers = new Map(sessions.map((session) => [session, oldestBlockerOf(session)]))
  const blocking = new Set(blockers.values())
  for (const [session, ms] of ages) {
    const mayBeOfApplication = session.isOfDatabase && !isOfNode(session)
    // A chain begins at the end of a queue, and reaches the sessions that block others from there.
    const level = mayBeOfApplication && !blocking.has(session) && { reason: 'contention' }
    report.add({ ...activityOf(session, blockers.get(session), ms), ...level })
    if (!mayBeOfApplication || session.blockers.length === 0 || session.waitedMs === null) continue
    for (const offset of SENT_SECONDS)
      report.relay(
        waitIds.statements(readAt - session.waitedMs / 1000 + offset),
        waitIds.session(session.pid),
      )
  }
}

/** Looks past the similar statements that only stand earlier in the same queue. */
function blockersOf(
  waiter: LockingSession,
  byPid: ReadonlyMap<number, LockingSession>,
): LockingSession[] {
  const found: LockingSession[] = []
  const pids = new Set(waiter.blockers)
  for (const pid of pids) {
    const other = byPid.get(pid)
    if (other === undefined) continue
    const isAlike =
      other.blockers.length > 0 &&
      other.program === waiter.program &&
      other.command === waiter.command &&
      other.table === waiter.table
    if (isAlike) for (const next of other.blockers) pids.add(next)
    else found.push(other)
  }
  return found
}

function activityOf(
  session: LockingSession,
  blocker: LockingSession | undefined,
  ms: number,
): Activity {
  const { blockers, command, pid, program, state, waitedMs } = session
  const isBlocked = blockers.length > 0
  const wait = {
    ...{
      kind: 'database',
      name: session.isOfDatabase ? OWN_DATABASE : 'another database',
      text: lockText(session),
    },
    ...{ ms: Math.max(0, waitedMs ?? ms), held_by: 'That lock is blocked by' },
    ...(blocker && { on: waitIds.session(blocker.pid) }),
  }
  // An idle session can hold only an advisory lock.
  const holder = state === 'idle' ? 'session' : 'transaction'
  return {
    ...{ id: waitIds.session(pid), kind: 'session', name: program, ms, holds: [] },
    ...(isOfNode(session) && { reason: 'lock_waits' }),
    waits: isBlocked ? [wait] : [],
    text: `${isBlocked ? (command ?? 'a statement') : `a ${holder}`} of ${program} (pid ${pid})`,
    state: state === 'idle' ? 'idle' : 'open',
    remedy: `If that ${holder} is still open, let it finish or end it with SELECT pg_terminate_backend(${pid}).`,
  }
}

function lockText({ lockType, table }: LockingSession): string {
  if (lockType === 'advisory') return 'an advisory lock in the database'
  if (table === null) return 'a lock in the database'
  return `a lock on ${lockType === 'relation' ? '' : 'a row of '}the table ${table}`
}

function isOfNode({ program }: LockingSession): boolean {
  return program.startsWith('mpreg ')
}
