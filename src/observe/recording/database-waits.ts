/** Reports the sessions of a PostgreSQL server that are waiting or block another session. */
import {
  howToEnd,
  type LastingEvent,
  type LockingSession,
  type LockQueues,
} from '../../core/storage/index.ts'
import {
  type Activity,
  type OpenWait,
  type WaitReport,
  waitIds,
} from '../../core/telemetry/index.ts'
import { OWN_DATABASE } from '../../core/wire/index.ts'

/** When a statement may have been sent, counted from the start of its wait. */
const SENT_SECONDS = [-0.75, -0.5, -0.25, 0, 0.25]

const EVENTS: Readonly<Record<LastingEvent, Pick<OpenWait, 'remedy' | 'text'>>> = {
  syncrep: {
    text: 'a synchronous standby to confirm the commit',
    remedy:
      'Compare pg_stat_replication with synchronous_standby_names. Bring the standby back, or remove it from that setting if you accept commits without a copy.',
  },
  walwrite: {
    text: 'the disk of the write-ahead log',
    remedy: 'Check the latency and the free space of the disk that has pg_wal.',
  },
  safesnapshot: {
    text: 'a snapshot for a deferrable transaction',
    remedy: 'End the oldest serializable transaction that writes.',
  },
  bufferpin: {
    text: 'a page that another session has pinned',
    remedy: 'Close the cursor or end the query that has stopped in the middle of that table.',
  },
}

/**
 * @param readAt When the sessions were read, in Unix seconds.
 * @param server The name of the server, unless it has the nodes' own database.
 */
export function reportSessions(
  report: WaitReport,
  queues: LockQueues,
  readAt: number,
  server?: string,
): void {
  const blocking = new Set(queues.sessions.map(({ pid }) => queues.blockerOf(pid)))
  for (const session of queues.sessions) {
    const mayBeOfApplication = session.isOfDatabase && !session.isOfNode
    // A chain begins at the end of a queue, and reaches the sessions that block others from there.
    const level = mayBeOfApplication && !blocking.has(session) && { reason: 'contention' }
    report.add({
      ...activityOf(session, queues.blockerOf(session.pid), queues.ageMsOf(session), server),
      ...level,
    })
    const isWaiting = session.blockers.length > 0 || session.waitEvent !== null
    if (!mayBeOfApplication || !isWaiting || session.waitedMs === null) continue
    for (const offset of SENT_SECONDS)
      report.relay(
        waitIds.statements(readAt - session.waitedMs / 1000 + offset, server),
        waitIds.session(session.pid, server),
      )
  }
}

function activityOf(
  session: LockingSession,
  blocker: LockingSession | undefined,
  ms: number,
  server: string | undefined,
): Activity {
  const { blockers, command, pid, prepared, program, state, waitedMs } = session
  const isBlocked = blockers.length > 0
  const wait = {
    ...{
      kind: 'database',
      name: session.isOfDatabase ? (server ?? OWN_DATABASE) : 'another database',
      text: lockText(session),
    },
    ...{ ms: Math.max(0, waitedMs ?? ms), held_by: 'That lock is blocked by' },
    ...(blocker && { on: waitIds.session(blocker.pid, server) }),
  }
  // An idle session can hold only an advisory lock.
  const holder = state === 'idle' ? 'session' : 'transaction'
  return {
    ...{ id: waitIds.session(pid, server), kind: 'session', name: program, ms, holds: [] },
    ...(session.isOfNode && { reason: 'lock_waits' }),
    waits: isBlocked ? [wait] : eventWaits(session),
    text: prepared
      ? `the prepared transaction ${prepared.gid} of ${program}`
      : `${isBlocked ? (command ?? 'a statement') : `a ${holder}`} of ${program} (pid ${pid})`,
    state: state === 'idle' ? 'idle' : 'open',
    remedy: prepared
      ? `A prepared transaction outlasts its session. If its transaction manager will not commit it, run ${howToEnd(session)}.`
      : `If that ${holder} is still open, let it finish or end it with ${howToEnd(session)}.`,
  }
}

function eventWaits({ waitedMs, waitEvent }: LockingSession): OpenWait[] {
  if (waitEvent === null) return []
  const event = EVENTS[waitEvent]
  return [{ ...event, kind: 'database', name: event.text, ms: Math.max(0, waitedMs ?? 0) }]
}

function lockText({ lockType, table }: LockingSession): string {
  if (lockType === 'advisory') return 'an advisory lock in the database'
  if (table === null) return 'a lock in the database'
  return `a lock on ${lockType === 'relation' ? '' : 'a row of '}the table ${table}`
}
