/**
 * The list of problems in the form in which a judge gives it to the other nodes of its cluster.
 *
 * A fault deep in a system has findings in proportion to that system. If every node gathered them
 * and walked over them, the cost would grow with the square of its size. So only the few judges do
 * that, and a digest holds no more of each problem than the list shows.
 */
import type { Clock } from '../../../core/base/index.ts'
import {
  asSuspicion,
  type Finding,
  factsOf,
  type Suspicion,
} from '../../../core/telemetry/index.ts'
import type { PathStep, ProblemOrigin } from '../../../core/wire/index.ts'
import { CONSEQUENCES_MAX, findingId, type ListedRoot } from '../../../observe/diagnosis/index.ts'
import type { FindingsVersion } from './findings-version.ts'
import {
  checkOrigin,
  checkPathStep,
  checkSuspicion,
  heardFindings,
  heardOrigin,
  heardStep,
} from './problem-exchange.ts'

export interface DigestQuestion {
  readonly node_id: string
  /** The version of the problems that the node already has. */
  readonly state?: string | undefined
}

export type DigestAnswers = {
  /** Returns undefined if this node does not gather the findings itself. */
  problemDigest(question: DigestQuestion, askingCluster?: string): Digest | undefined
}

export interface Digest extends Polled {
  readonly state: string
  /** The time of the answer, in Unix seconds on the judge's clock. */
  readonly observed_at: number
  /**
   * The id of each finding that the judge has of the asking node, with the id of the finding that
   * heads its problem, or null if it is in no listed problem.
   */
  readonly heard: Readonly<Record<string, string | null>>
  /** Absent if the asking node already has the current ones. */
  readonly problems?: readonly DigestedProblem[]
}

/** What a judge has learned from its polls, besides the findings. */
interface Polled {
  /** The number of nodes whose findings it still awaits. */
  readonly nodes_pending: number
  /** The nodes that collect cases. See case-exchange.ts. */
  readonly collectors: readonly string[]
}

interface DigestedProblem {
  readonly finding: Suspicion
  readonly consequences: readonly Suspicion[]
  readonly members: readonly Suspicion[]
  readonly impact?: string | undefined
  readonly path?: readonly PathStep[] | undefined
  readonly origin?: ProblemOrigin | undefined
}

/** A digest after validation, with its times on this node's clock. */
export interface HeardDigest extends Omit<Digest, 'observed_at' | 'problems'> {
  readonly roots?: readonly ListedRoot[]
}

/** Further consequences of a problem are passed on only together with its changed numbers. */
const PROMPT_CONSEQUENCES = 8
const COLLECTORS_MAX = 16
const STEPS_MAX = 16

/** Writes the digests of one list of problems, which many nodes ask for. */
export class DigestWriter {
  readonly #clock: Clock
  readonly #state: string
  readonly #problems: readonly DigestedProblem[]
  readonly #polled: Polled
  /** The id of the heading finding, by that of each finding of its problem. */
  readonly #headOf = new Map<string, string>()

  constructor(
    { clock, version }: { readonly clock: Clock; readonly version: FindingsVersion },
    roots: readonly ListedRoot[],
    polled: Polled,
  ) {
    this.#clock = clock
    this.#polled = polled
    this.#problems = roots.map(digested)
    for (const { consequences, finding, members } of roots) {
      const head = findingId(finding)
      for (const one of [finding, ...members, ...consequences])
        this.#headOf.set(findingId(one), head)
    }
    const heads = roots.map(({ finding }) => finding)
    const outlines = roots.map(({ consequences, path }) => [
      path,
      Math.min(consequences.length, PROMPT_CONSEQUENCES),
    ])
    const details = this.#problems.map(({ consequences, impact }) => [consequences, impact])
    this.#state = version.of(heads, outlines, details)
  }

  /** @param findings Those of the asking node that the judge has used. */
  write({ state }: DigestQuestion, findings: readonly Finding[]): Digest {
    const ids = findings.map(findingId)
    return {
      ...this.#polled,
      state: this.#state,
      observed_at: this.#clock.wall(),
      heard: Object.fromEntries(ids.map((id) => [id, this.#headOf.get(id) ?? null])),
      ...(state !== this.#state && { problems: this.#problems }),
    }
  }
}

function digested(root: ListedRoot): DigestedProblem {
  const { causes: _, effects: __, parts: ___, ...finding } = root.finding
  return {
    finding: asSuspicion(finding),
    consequences: root.consequences.slice(0, CONSEQUENCES_MAX).map(mentioned),
    members: root.members.slice(0, CONSEQUENCES_MAX).map(mentioned),
    ...{ impact: root.impact, path: root.path, origin: root.origin },
  }
}

/** Keeps what a problem shows of a finding that does not head it. */
function mentioned(finding: Finding): Suspicion {
  const { code, node, place, relatedWork, severity, subject, subjects, summary, traces } = finding
  return {
    ...{ code, node, place, relatedWork, severity, subject, subjects, summary, traces },
    ...{ work: finding.work, evidence: [], remedy: '', command: '' },
  }
}

const { listOf, mapOf, number, optional, orNull, record, text, time } = factsOf
const check = record<Digest>({
  state: text,
  observed_at: time,
  nodes_pending: number,
  collectors: listOf(text),
  heard: mapOf(orNull(text)),
  problems: optional(
    listOf(
      record<DigestedProblem>({
        finding: checkSuspicion,
        consequences: listOf(checkSuspicion),
        members: listOf(checkSuspicion),
        impact: optional(text),
        path: optional(listOf(checkPathStep)),
        origin: optional(checkOrigin),
      }),
    ),
  ),
})

/** Returns undefined if the value is not a valid digest. */
export function readDigest(value: unknown, now: number): HeardDigest | undefined {
  if (check(value) !== undefined) return undefined
  const { collectors, heard, nodes_pending, observed_at, problems, state } = value as Digest
  const read = (some: readonly Suspicion[]) => heardFindings(some, observed_at - now)
  const roots = problems?.flatMap(({ consequences, finding, impact, members, origin, path }) =>
    read([finding]).map((head) => ({
      ...{ finding: head, consequences: read(consequences), members: read(members), impact },
      ...(path && { path: path.slice(-STEPS_MAX).map(heardStep) }),
      ...(origin && { origin: heardOrigin(origin) }),
    })),
  )
  return {
    ...{ state, heard, nodes_pending, collectors: collectors.slice(0, COLLECTORS_MAX) },
    ...(roots && { roots }),
  }
}
