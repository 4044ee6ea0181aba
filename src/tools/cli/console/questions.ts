/**
 * The console commands `explain`, `ping` and `audit tail`. They make the same queries as other
 * `mpreg` commands and give the same answers.
 */
import { memberAt } from '../../../core/base/index.ts'
import { answerFailure, bodyOf } from '../monitoring/answers.ts'
import type { MonitorClient } from '../monitoring/client.ts'
import { bodyText } from '../output/body-output.ts'
import { listAt, textAt } from '../output/json-value.ts'
import { printable } from '../output/lines.ts'
import { CommandFailure } from '../output/outcome.ts'
import type { LiveNames } from './live-names.ts'
import { type Asked, numberStep, type Step, type StepWord } from './step.ts'

/** The kinds that every node can explain. The node's systems add further kinds. */
const KINDS = [
  ['function', 'Who offers it, and whom a call would go to'],
  ['route', 'The routes to a cluster, and the selected one'],
  ['peer', 'Whether a node is linked and alive'],
  ['topic', 'Who gets messages on it'],
] as const
/**
 * The kinds that take their names from another kind. For example, a route is named by its
 * destination cluster.
 */
const NAMED_AS: ReadonlyMap<string, string> = new Map([
  ['route', 'cluster'],
  ['peer', 'node'],
  ['recovery', 'cluster'],
])

/**
 * Returns the grammar step that follows `explain`.
 * @param health The keyword that implements `explain health`.
 */
export async function explainStep(
  client: MonitorClient,
  names: LiveNames,
  health?: StepWord,
): Promise<Step> {
  const systems = listAt(await bodyOf(client, '/systems'), 'systems')
  const ofSystems = systems
    .flatMap((system) => listAt(system, 'explains'))
    .map((one) => [textAt(one, 'kind') ?? '', textAt(one, 'summary') ?? ''] as const)
  const kinds = new Map([...KINDS, ...ofSystems])
  return {
    words: [
      ...(health === undefined ? [] : [health]),
      ...[...kinds].map(([kind, about]) => ({
        word: kind,
        about,
        next: (): Step => ({
          value: {
            what: `the name of a ${kind}`,
            names: () => names.of(NAMED_AS.get(kind) ?? kind),
            next: (name) => ({ run: (asked) => explain(kind, name, asked) }),
          },
        }),
      })),
    ],
  }
}

async function explain(kind: string, name: string, asked: Asked): Promise<void> {
  const { explained } = await import('../explain.ts')
  const question = { kind, question: { name } }
  const { failure, text } = await explained(asked.client, question, asked.format)
  if (text !== '') asked.print(text)
  if (failure !== undefined) throw failure
}

/** Thrown when the target of a `ping` does not answer the node that the console is connected to. */
export class NodeSilentError extends CommandFailure {
  readonly code = 'node_silent'
}

export function pingStep(names: LiveNames): Step {
  return {
    value: {
      what: 'a node',
      names: () => names.of('node'),
      next: (name) => ({ run: (asked) => ping(name, asked) }),
    },
  }
}

/** Pings a node through the fabric. The connected node forwards the request. */
async function ping(name: string, { client, format, print }: Asked): Promise<void> {
  const answer = await client.getJson(`/mgmt/v1/nodes/${encodeURIComponent(name)}`)
  if (answer.status !== 200) throw answerFailure(answer)
  const node = memberAt(answer.body, 'node')
  const isThere = memberAt(node, 'answers') === true
  const result = { node: textAt(node, 'name'), node_id: textAt(node, 'node_id'), answers: isThere }
  const latency = Math.round(answer.latencyMs * 10) / 10
  const text = JSON.stringify(isThere ? { ...result, latency_ms: latency } : result)
  if (format !== 'table') print(bodyText(text, format))
  else if (isThere) print(printable(`${result.node} answers, after ${latency} ms.`))
  if (!isThere)
    throw new NodeSilentError(
      `Error: ${result.node} does not answer: ${textAt(node, 'reason') || 'it may run without monitoring'}.`,
    )
}

export function auditStep(): Step {
  return {
    words: [{ word: 'tail', about: 'Each change as it is made', next: () => tailStep(0) }],
  }
}

function tailStep(last: number, count = Number.POSITIVE_INFINITY): Step {
  return {
    words: [
      {
        word: 'last',
        about: 'Start with the changes of the last N seconds',
        next: () => numberStep((seconds) => tailStep(seconds, count)),
      },
      {
        word: 'times',
        about: 'Stop after this many. By default, run until Ctrl-C',
        next: () => numberStep((times) => tailStep(last, Math.ceil(times))),
      },
    ],
    run: (asked) => tail(last, count, asked),
  }
}

async function tail(last: number, count: number, asked: Asked): Promise<void> {
  const { client, printLive, signal } = asked
  const { changeLines } = await import('../audit.ts')
  for await (const line of changeLines(client, { last, count, signal })) printLive(line)
}
