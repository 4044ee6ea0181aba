/**
 * Shares acknowledgements of problems, so that the dashboards of all nodes show them. The nodes
 * that see the problem are notified. They silence their alerts about it and report the
 * acknowledgement together with the problem. Withdrawals are shared in the same way. A node that
 * has its problems from a judge notifies that, and the judge passes the notification on.
 *
 * The notification carries only the problem id. The receiver asks the originating node who
 * acknowledged it, so a call from elsewhere cannot forge an acknowledgement.
 */

import { type Cancel, type Env, memberAt } from '../../../core/base/index.ts'
import { type AcknowledgementTerms, isOnLoopback } from '../../../core/telemetry/index.ts'
import type { Acknowledgement, Problem } from '../../../core/wire/index.ts'
import type { Acknowledging } from '../../../observe/http-api/index.ts'
import { LOCAL_ACTOR } from '../../../observe/http-api/index.ts'
import type { NodeProblems } from '../../diagnosis/index.ts'
import type { Asking } from '../../host/index.ts'

type About = {
  readonly from: string
  readonly id: string
  /**
   * Distinguishes two changes of one problem, because an identical query would be answered from the
   * cache.
   */
  readonly at: number
  readonly pass_on?: boolean
}

/**
 * The queries between nodes about acknowledgements. This is a type and not an interface, because
 * its members are looked up by query name.
 */
export type AcknowledgementAnswers = {
  /** Notifies this node that a problem was acknowledged on another node. */
  hearAcknowledged(about: About): Promise<void>
  /** Returns the full acknowledgement, including its note and expiry. */
  acknowledgement(
    about: Omit<About, 'from'>,
  ): (Acknowledgement & { readonly observed_at: number }) | undefined
  /** Notifies this node that an acknowledgement was withdrawn on another node. */
  hearWithdrawn(about: About): Promise<void>
  /** Returns whether this node knows the problem and it is not acknowledged. */
  isUnacknowledged(about: Omit<About, 'from'>): boolean
}

export interface SharedAcknowledgementDeps {
  readonly env: Pick<Env, 'clock' | 'timers'>
  readonly nodeId: string
  /** The name of this node. */
  readonly name: string
  readonly problems: Pick<
    NodeProblems,
    'acknowledge' | 'find' | 'forgetfulWitnesses' | 'judge' | 'withdraw' | 'witnessesOf'
  >
  readonly asking: Asking<AcknowledgementAnswers>
}

const REMIND_MS = 10_000

export type SharedAcknowledgements = ReturnType<typeof createSharedAcknowledgements>

export function createSharedAcknowledgements(deps: SharedAcknowledgementDeps) {
  const { asking, name, nodeId, problems } = deps
  const { clock, timers } = deps.env
  let stopReminding: Cancel = () => {}
  function tellWitnesses(
    problem: Problem | undefined,
    question: 'hearAcknowledged' | 'hearWithdrawn',
  ): Problem | undefined {
    if (problem === undefined) return undefined
    const about = { from: nodeId, id: problem.id, at: clock.wall() }
    if (problems.judge !== undefined)
      void asking.ask(problems.judge, question, { ...about, pass_on: true })
    for (const witness of problems.witnessesOf(problem.id))
      void asking.ask(witness, question, about)
    return problem
  }

  const answers: AcknowledgementAnswers = {
    async hearAcknowledged({ from, pass_on, ...about }) {
      const { id } = about
      const given: unknown = await asking.ask(from, 'acknowledgement', about)
      const by = memberAt(given, 'by')
      if (typeof by !== 'string') return
      const problem = problems.acknowledge(id, by, termsIn(given, clock.wall()))
      if (pass_on && problems.judge === undefined) tellWitnesses(problem, 'hearAcknowledged')
    },
    acknowledgement({ id }) {
      const known = problems.find(id)?.acknowledged
      return known ? { ...known, observed_at: clock.wall() } : undefined
    },
    async hearWithdrawn({ from, pass_on, ...about }) {
      if ((await asking.ask(from, 'isUnacknowledged', about)) !== true) return
      const problem = problems.withdraw(about.id)
      if (pass_on && problems.judge === undefined) tellWitnesses(problem, 'hearWithdrawn')
    },
    isUnacknowledged: ({ id }) => problems.find(id)?.acknowledged === null,
  }
  return {
    answers,
    acknowledge(id: string, { actor, address, ...terms }: Acknowledging) {
      const by = placeOf({ actor, address }, name)
      return tellWitnesses(problems.acknowledge(id, by, terms), 'hearAcknowledged')
    },
    withdraw: (id: string) => tellWitnesses(problems.withdraw(id), 'hearWithdrawn'),
    /** Starts periodically resending acknowledgements to nodes that lost them in a restart. */
    start() {
      stopReminding = timers.every(REMIND_MS, () => {
        for (const { id, nodeId: witness } of problems.forgetfulWitnesses())
          void asking.ask(witness, 'hearAcknowledged', { from: nodeId, id, at: clock.wall() })
      })
    },
    stop: () => stopReminding(),
  }
}

/**
 * Describes who acted and from where, in a form that makes sense to readers on other hosts.
 * @param nodeName The name of the node that received the request.
 */
export function placeOf(
  { actor, address }: Pick<Acknowledging, 'actor' | 'address'>,
  nodeName: string,
): string {
  const place = isOnLoopback(address) ? `the machine of ${nodeName}` : address
  return actor === LOCAL_ACTOR ? place : `${actor}, from ${place}`
}

/**
 * Extracts the note and expiry from another node's unvalidated answer.
 * @param now The time on this node, to whose clock the expiry is converted.
 */
function termsIn(given: unknown, now: number): AcknowledgementTerms {
  const [note, observedAt, until] = ['note', 'observed_at', 'until'].map((name) =>
    memberAt(given, name),
  )
  return {
    ...(typeof note === 'string' && { note }),
    ...(typeof until === 'number' &&
      typeof observedAt === 'number' && { until: until - observedAt + now }),
  }
}
