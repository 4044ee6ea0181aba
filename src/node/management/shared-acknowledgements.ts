/**
 * Who has acknowledged a problem, on the pages of all nodes. The nodes that see the problem are
 * informed. They silence their alerts about it, and report who has acknowledged it together with
 * the problem. The same holds for an acknowledgement that is taken back.
 *
 * They get only the id of the problem, and ask the node where it was acknowledged for the name: a
 * call from elsewhere cannot make one up.
 */

import { type Cancel, type Env, memberAt } from '../../base/index.ts'
import type { Acknowledging } from '../../http-api/index.ts'
import { LOCAL_ACTOR } from '../../http-api/index.ts'
import { type AcknowledgementTerms, isOnLoopback } from '../../telemetry/index.ts'
import type { Acknowledgement, Problem } from '../../wire/index.ts'
import type { NodeProblems } from '../problems/node-problems.ts'
import type { Asking } from './node-queries.ts'

type About = {
  readonly from: string
  readonly id: string
  /**
   * Tells two changes of one problem apart: the same question would not be asked again at once.
   * Nodes of release 0.2.0 leave it out.
   */
  readonly at?: number
}

/**
 * Questions that nodes ask each other. A type, not an interface: its members are looked up by the
 * name of a question.
 */
export type AcknowledgementAnswers = {
  /** Somebody has acknowledged a problem at another node. */
  hearAcknowledged(about: About): Promise<void>
  /** Who has acknowledged a problem here. Nodes of release 0.2.0 ask this. */
  acknowledgedBy(id: string): string | undefined
  /** The same, with note and end. */
  acknowledgement(
    about: Omit<About, 'from'>,
  ): (Acknowledgement & { readonly observed_at: number }) | undefined
  /** Somebody has taken an acknowledgement back at another node. */
  hearWithdrawn(about: About): Promise<void>
  /** Whether a problem is known here that nobody has acknowledged. */
  isUnacknowledged(about: Omit<About, 'from'>): boolean
}

export interface SharedAcknowledgementDeps {
  readonly env: Pick<Env, 'clock' | 'timers'>
  readonly nodeId: string
  /** Of the node. */
  readonly name: string
  readonly problems: Pick<
    NodeProblems,
    'acknowledge' | 'find' | 'forgetfulWitnesses' | 'withdraw' | 'witnessesOf'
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
    for (const witness of problems.witnessesOf(problem.id))
      void asking.ask(witness, question, about)
    return problem
  }

  const answers: AcknowledgementAnswers = {
    async hearAcknowledged({ from, ...about }) {
      const { id } = about
      const given: unknown = await asking.ask(from, 'acknowledgement', about)
      const by = memberAt(given, 'by') ?? (await asking.ask(from, 'acknowledgedBy', id))
      if (typeof by === 'string') problems.acknowledge(id, by, termsIn(given, clock.wall()))
    },
    acknowledgedBy: (id) => problems.find(id)?.acknowledged?.by,
    acknowledgement({ id }) {
      const known = problems.find(id)?.acknowledged
      return known ? { ...known, observed_at: clock.wall() } : undefined
    },
    async hearWithdrawn({ from, ...about }) {
      if ((await asking.ask(from, 'isUnacknowledged', about)) === true) problems.withdraw(about.id)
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
    /** From now on, nodes that were restarted hear again who has acknowledged what they see. */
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
 * Who it was and from where, for people who read it at other machines.
 * @param nodeName of the node that was asked
 */
export function placeOf(
  { actor, address }: Pick<Acknowledging, 'actor' | 'address'>,
  nodeName: string,
): string {
  const place = isOnLoopback(address) ? `the machine of ${nodeName}` : address
  return actor === LOCAL_ACTOR ? place : `${actor}, from ${place}`
}

/**
 * What another node answers may be anything.
 * @param now by the clock of this one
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
