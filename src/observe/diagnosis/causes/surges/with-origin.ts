/** Adds to a finding where its surge comes from. A circle becomes a finding of its own. */
import { callingWork, labelWithin } from '../../../../core/base/index.ts'
import {
  commands,
  type Finding,
  faults,
  shellCommand,
  subjects,
} from '../../../../core/telemetry/index.ts'
import { accountAmount, type Subject } from '../../../../core/wire/index.ts'
import { listed } from '../../detectors/amounts.ts'
import { capitalized } from '../../detectors/wording.ts'
import type { FabricNames } from '../degradation-findings.ts'
import { queueOf } from '../stated-faults.ts'
import type { Flow } from './flows.ts'
import type { SurgeOrigin } from './follow-surge.ts'

/** The noun for each kind of work, and the verb with which other work reaches it. */
const WORDS: ReadonlyMap<string, readonly [noun: string, verb: string]> = new Map([
  ['route', ['route', 'calls']],
  ['call', ['function', 'calls']],
  ['message', ['queue', 'sends to']],
  ['publication', ['topic', 'publishes to']],
  ['run', ['workflow', 'starts']],
])

export function withOrigin(
  finding: Finding,
  origin: SurgeOrigin,
  { clusterId, hasServices }: Pick<FabricNames, 'clusterId' | 'hasServices'>,
): Finding[] {
  const isRound = origin.is === 'circle' || origin.is === 'sequence'
  const flows = isRound ? fromFirstName(origin.path) : origin.path
  const path = hasServices ? flows : flows.map(withoutServices)
  if (origin.is === 'source') return [withSource(finding, path)]
  if (origin.is === 'sequence') return [withSequence(finding, path)]
  const head = flows[0]?.from ?? ''
  const work = { ...callingWork(head), by: 'caller', is_circle: true }
  const fault = faults.feedsItself({ caller: head })
  const circle: Finding = {
    code: 'work_surged',
    severity: 'warning',
    ...{ node: finding.node, nodes: [], subject: work.name, since: finding.since },
    place: `${clusterId} ${work.kind} circle`,
    ...(origin.is === 'echo' ? echoWords({ ...origin, path }) : circleWords(path)),
    detail: finding.afterChange,
    subjects: path.flatMap(({ to }) => subjectsOf(to, clusterId)),
    evidence: path.map((flow) => `${nameOf(flow.from)} ${stepText(flow)}: ${rateText(flow)}`),
    command: commands.workShow(work),
    work,
    causes: [fault],
  }
  return [circle, { ...finding, effects: [fault, ...(finding.effects ?? [])] }]
}

function withoutServices(flow: Flow): Flow {
  const bare = (label: string) => labelWithin(callingWork(label).service, label)
  return { ...flow, from: flow.from && bare(flow.from), to: bare(flow.to) }
}

function withSource(finding: Finding, path: readonly Flow[]): Finding {
  // The clients of a route have no name, so the route stands for them.
  const [first, ...rest] = path[0]?.sender === '' ? path.slice(1) : path
  // The summary already names the nearest sender.
  if (first === undefined || rest.length === 0) return finding
  const source = first.from === undefined ? first.sender : nameOf(first.from)
  const sentence = `The added work comes from ${source}, which ${pathText([first, ...rest])}.`
  return withDetail(finding, sentence)
}

function withSequence(finding: Finding, path: readonly Flow[]): Finding {
  const round = `${nameOf(path[0]?.from)} ${pathText(path)}`
  return withDetail(finding, `Each round starts the next, at a steady pace: ${round}.`)
}

function withDetail(finding: Finding, sentence: string): Finding {
  return { ...finding, detail: `${sentence} ${finding.detail ?? ''}`.trim() }
}

function circleWords(path: readonly Flow[]): Pick<Finding, 'remedy' | 'summary'> {
  // The flow that has grown by the largest factor has closed the circle.
  const closing = path.reduce((a, b) =>
    b.rate.now * a.rate.before > a.rate.now * b.rate.before ? b : a,
  )
  return {
    summary: `This work feeds itself in a circle: ${nameOf(path[0]?.from)} ${pathText(path)} again. The rate is ${rateText(closing)}.`,
    remedy: `Break the circle where ${nameOf(closing.from)} ${stepText(closing)}: skip the work that the circle itself has caused, or limit its rounds. More capacity only makes it turn faster.`,
  }
}

function echoWords({ alternatives = [], path }: SurgeOrigin): Pick<Finding, 'remedy' | 'summary'> {
  const last = path.at(-1) as Flow
  const [route, dependency] = [nameOf(path[0]?.from), nameOf(last.to)]
  const others = alternatives.length === 0 ? '' : ` So may ${listed(alternatives.map(nameOf))}.`
  const [queue] = path.flatMap(({ to }) => queueOf(callingWork(to)) ?? [])
  const check = queue
    ? ` To confirm the circle, run ${shellCommand('mpreg queue pause', queue)}, and see whether the added requests stop.`
    : ''
  return {
    summary: `This work probably feeds itself in a circle: ${route} ${pathText(path)}, which seems to call that route again.${others} ${capitalized(route)} gets as many added requests as go out (${accountAmount('rate', last.rate.now)}), and the line between them only grows.`,
    remedy: `Make ${route} ignore the events that your own requests to ${dependency} cause. A higher limit only makes a circle turn faster.${check}`,
  }
}

/** Every node must name the same circle alike, wherever its walk has entered it. */
function fromFirstName(circle: readonly Flow[]): Flow[] {
  const [first] = circle.map(({ from }) => from).sort()
  const start = circle.findIndex(({ from }) => from === first)
  return [...circle.slice(start), ...circle.slice(0, start)]
}

function pathText(path: readonly Flow[]): string {
  return path.map(stepText).join(', which ')
}

function stepText({ to }: Flow): string {
  return `${WORDS.get(callingWork(to).kind)?.[1] ?? 'calls'} ${nameOf(to)}`
}

function rateText({ rate }: Flow): string {
  return `${accountAmount('rate', rate.now)}, up from ${accountAmount('rate', rate.before)}`
}

function nameOf(label = ''): string {
  const { kind, name, service } = callingWork(label)
  const [noun] = WORDS.get(kind) ?? []
  const owner = service === undefined ? '' : ` of ${service}`
  return noun === undefined ? name : `${noun} '${name}'${owner}`
}

function subjectsOf(label: string, clusterId: string): Subject[] {
  const { kind, name } = callingWork(label)
  const queue = queueOf({ kind, name })
  if (queue !== undefined) return [{ ...subjects.queue(clusterId, queue), text: name }]
  if (kind === 'call') return [subjects.function(name)]
  return kind === 'publication' ? [subjects.topic(name)] : []
}
