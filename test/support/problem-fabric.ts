/** Nodes that have only their list of problems, and findings that a test gives them. */
import type { Env } from '../../src/core/base/index.ts'
import type { CallNode } from '../../src/core/rpc/index.ts'
import { type Finding, faults } from '../../src/core/telemetry/index.ts'
import type { Problem } from '../../src/core/wire/index.ts'
import { NodeProblems, problemsFunction } from '../../src/node/diagnosis/index.ts'
import type { Asking, Fabric } from '../../src/node/host/index.ts'
import { createSharedAcknowledgements } from '../../src/node/management/index.ts'

type Answers = Readonly<Record<string, (question: never) => unknown>>

export function finding(code: string, subject: string, more: Partial<Finding> = {}): Finding {
  const summary = `${subject} has ${code}.`
  return {
    severity: 'warning',
    code,
    node: subject,
    subject,
    summary,
    subjects: [],
    evidence: ['seen'],
    remedy: 'Mend it.',
    command: '',
    ...more,
  }
}
export const gone = (id: string) =>
  finding('peer_vanished', id, {
    severity: 'critical',
    causes: [faults.nodeUnavailable(id)],
    refutedBy: [id],
  })
export const stuck = (id: string) =>
  finding('queue_unattended', 'orders', { node: 'b', effects: [faults.nodeUnavailable(id)] })

/** Creates linked nodes, each with the findings that the rules derive from its own facts. */
export function createFabric(env: Env, ...ids: readonly string[]) {
  const found = new Map<string, readonly Finding[]>(ids.map((id) => [id, []]))
  const failed = new Set<string>()
  const asked: string[] = []
  const changed = new Set<() => void>()
  const joined = new Map<string, NodeProblems>()
  /** The judge of each node that follows one. */
  const judges = new Map<string, string>()
  const answers = new Map<string, Answers>()
  /** The characters of the answers that each node has got. */
  const received = new Map<string, number>()
  const wanted = new Map<string, readonly unknown[]>()
  const delivered: unknown[] = []
  const travelled = (to: string, answer: unknown) => {
    const text = JSON.stringify(answer ?? null)
    received.set(to, (received.get(to) ?? 0) + text.length)
    return JSON.parse(text) ?? undefined
  }
  const functions = new Map(
    ids.map(
      (id) =>
        [
          id,
          problemsFunction({
            clock: env.clock,
            latest: () => joined.get(id)?.own(),
            examined: () => found.get(id),
            cases: () => ({
              wanted: () => wanted.get(id) ?? [],
              receive: (one) => delivered.push(one),
            }),
            authorize: () => true,
          }),
        ] as const,
    ),
  )
  const callerOf =
    (from: string): CallNode =>
    async ({ node_id: id }, { args = [] }) => {
      asked.push(id)
      if (failed.has(id)) throw new Error('no answer')
      const run = functions.get(id)?.run as ((...args: readonly unknown[]) => unknown) | undefined
      return travelled(from, run?.({ caller: {} }, ...args))
    }
  function askingOf<A extends Answers>(from: string) {
    const ask = async (id: string, name: string, question: never) => {
      const answer = answers.get(id)?.[name] as (question: never, cluster: string) => unknown
      return failed.has(id) ? undefined : travelled(from, await answer?.(question, 'oak'))
    }
    return { ask } as unknown as Asking<A>
  }
  function join(id: string) {
    const prepared = new Map<string, unknown>()
    const isThere = (other: string): boolean => !failed.has(other)
    const fabric = {
      catalog: {
        functionsNamed: () => ids.map((node_id) => ({ node_id, cluster_id: 'oak' })),
        beatAgeMs: () => undefined,
        nodes: () => [],
        reportOf: () => undefined,
      },
      membership: {
        stateOf: (other: string) => (isThere(other) ? 'alive' : 'failed'),
        observe: () => () => {},
      },
      peers: {
        sender: {
          isConnected: isThere,
          connectedWith: () => ids.filter((other) => other !== id && isThere(other)),
        },
        views: { targetHint: () => ids.length },
      },
    } as unknown as Fabric
    const acknowledged: string[] = []
    const withdrawn: string[] = []
    const thresholds = {
      withdraw: (alertId: string) => void withdrawn.push(alertId),
      acknowledge: (alertId: string) => void acknowledged.push(alertId),
    }
    const examine = () => found.get(id) ?? []
    const problems = new NodeProblems(
      {
        env,
        fabric,
        callNode: callerOf(id),
        asking: askingOf(id),
        judge: () => judges.get(id),
        cases: () => ({
          prepare: (to, _, cases) => prepared.set(to, cases && { from: id }),
          take: (to) => prepared.get(to),
        }),
        collectsCases: () => wanted.has(id),
        thresholds,
        examine,
        statuses: () => ['healthy'],
        silences: { of: () => undefined, observe: () => () => {} },
        audit: {
          observe(observer) {
            const change = observer as () => void
            changed.add(change)
            return () => changed.delete(change)
          },
        },
      },
      { nodeId: id, clusterId: 'oak' },
    )
    joined.set(id, problems)
    answers.set(id, problems.answers)
    return { problems, acknowledged, withdrawn }
  }
  /** Joins a node that shares its acknowledgements. */
  function joinSharing(id: string) {
    const node = join(id)
    const place = { env, nodeId: id, name: id, problems: node.problems }
    const shared = createSharedAcknowledgements({ ...place, asking: askingOf(id) })
    answers.set(id, { ...answers.get(id), ...shared.answers })
    shared.start()
    return { ...shared, ...node }
  }
  return { found, failed, asked, changed, judges, received, wanted, delivered, join, joinSharing }
}

export const brief = (problems: readonly Problem[]) =>
  problems.map(({ code, consequences }) =>
    [code, ...consequences.map((one) => one.code)].join(' > '),
  )
