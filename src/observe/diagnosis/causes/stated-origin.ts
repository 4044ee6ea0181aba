/**
 * Says where the account of a degradation ends, if that is not its own work. No finding may be
 * about that place: a link has none, and neither has a callee that answers quickly but wrongly.
 */
import { callerLabel, callingWork } from '../../../core/base/index.ts'
import { WORK_INTERVAL_SECONDS, workAt } from '../../../core/telemetry/index.ts'
import {
  type PathStep,
  type ProblemOrigin,
  rounded,
  type WorkChange,
} from '../../../core/wire/index.ts'
import { answerBehindFailures } from '../accounts/answers.ts'
import { calleeOf, type EdgePart } from '../accounts/edges.ts'
import type { Line } from '../accounts/entries.ts'
import type { AccountWords } from '../detectors/account-wording.ts'
import { listed, timeText } from '../detectors/amounts.ts'
import { type Degradation, dominantValue, effectOf } from '../detectors/degradation.ts'
import { changeText } from '../detectors/wording.ts'
import type { WorkStep } from './edge-steps.ts'
import { floodedChildOf } from './steps.ts'
import { CAUSE_SHARE_MIN } from './walk.ts'

export interface StatedOrigin extends Pick<AccountWords, 'cause' | 'remedy'> {
  readonly origin?: ProblemOrigin
  /** Set if a finding about that place is to be expected, which would be the origin instead. */
  readonly expectsFinding?: boolean
}

/** A child with less of the harm than this is no candidate. */
const CANDIDATE_SHARE_MIN = 0.25
/** A release that has answered well for longer than this is not blamed. */
const DEPLOY_SECONDS = 20
const TO_CHILDREN: ReadonlySet<string | undefined> = new Set(['children', 'waits'])

export function statedOrigin(degradation: Degradation, steps: readonly WorkStep[]): StatedOrigin {
  const { books, series } = degradation
  const flooded = floodedChildOf(degradation)
  if (books !== undefined && flooded !== undefined) {
    const { before, now } = flooded.uses
    const callee = workText(calleeOf(books, flooded.line) ?? flooded.line, degradation)
    return {
      origin: { is: 'work', step: callerOf(degradation) },
      cause: `Each now makes ${rounded(now)} requests to ${callee}, up from ${rounded(before)}, and retries of failed ones do not account for that.`,
      remedy: 'Find the loop, the list or the retry policy that now repeats those requests.',
    }
  }
  const isFailing = books !== undefined && effectOf(degradation) === 'failing'
  const answer = isFailing ? answerBehindFailures(books, series.operation) : undefined
  if (books !== undefined && answer !== undefined)
    return { origin: { is: 'work', step: pathStep(calleeOf(books, answer.line) ?? answer.line) } }
  const places = steps
    .filter(({ of, share }) => TO_CHILDREN.has(of) && share >= CANDIDATE_SHARE_MIN)
    .flatMap((step) => {
      const work = step.edge?.callee ?? childAt(step, degradation)
      return work === undefined ? [] : { ...step, step: pathStep(work) }
    })
    .sort((a, b) => b.share - a.share)
  const [main, second] = places
  if (main === undefined)
    return steps.some(({ of }) => of === 'impatience') ? { expectsFinding: true } : {}
  if (main.share >= CAUSE_SHARE_MIN)
    return main.edge
      ? onEdge(main.edge, degradation)
      : { origin: { is: 'work', step: main.step }, expectsFinding: true }
  const candidates = [...new Map(places.map(({ step }) => [callerLabel(step), step])).values()]
  if (second === undefined || candidates.length < 2) return {}
  const texts = candidates.map((one) => workText(one, degradation))
  return {
    origin: { is: 'undecided', step: main.step, candidates },
    cause: `The evidence does not decide between ${texts.join(' and ')}, because none of them has half of the harm.`,
    expectsFinding: true,
  }
}

/** Gives an address the name of the route behind it, for sentences. */
export function withCallee(line: Line, degradation: Degradation): Line {
  const { books } = degradation
  const callee = books && line.kind === 'dependency' ? calleeOf(books, line) : undefined
  return callee === undefined ? line : { ...line, name: workText(callee, degradation) }
}

/**
 * Names the deploy of the callee that came just before its callers began to fail. A callee whose
 * answers have changed has no finding that could name it.
 */
export function deployText(
  { expectsFinding, origin }: StatedOrigin,
  { books, series, since }: Degradation,
  changes: readonly WorkChange[] = [],
): string | undefined {
  if (origin?.is !== 'work' || expectsFinding || books === undefined) return undefined
  const { service } = origin.step
  if (service === undefined || answerBehindFailures(books, series.operation) === undefined)
    return undefined
  const releases = changes.filter(
    ({ kind, labels }) => kind === 'release' && labels.service === service,
  )
  // A further instance of a release that has run for longer changes no answer.
  const deploy = Map.groupBy(releases, ({ labels }) => labels.release)
    .values()
    .map((starts) => starts.reduce((first, one) => (one.at < first.at ? one : first)))
    .find(({ at }) => at >= since - DEPLOY_SECONDS && at <= since + WORK_INTERVAL_SECONDS)
  return deploy && changeText(deploy)
}

export function pathStep({ kind, name, service }: PathStep): PathStep {
  return { kind, name, ...(service !== undefined && { service }) }
}

function childAt({ effect }: WorkStep, { series }: Degradation): PathStep | undefined {
  const work = effect.fault === 'delayed' || effect.fault === 'failed' ? workAt(effect) : undefined
  return work && callerLabel(work) !== callerLabel(series) ? work : undefined
}

function onEdge(edge: EdgePart, degradation: Degradation): StatedOrigin {
  const { at, callee, calleeMs, isDelay, nodes } = edge
  const { scope } = degradation
  const step = pathStep(callee)
  const [what, where] = [
    workText(step, degradation),
    nodes.length === 0 ? '' : ` on ${listed(nodes)}`,
  ]
  const isAsBefore = calleeMs.now <= 1.5 * calleeMs.before
  // The summary has a median, beside which the mean of a slower callee could look like the whole.
  const own = isAsBefore
    ? `takes ${timeText(calleeMs.now)} as before`
    : 'has less of the added time'
  switch (at) {
    case 'callee': {
      const cause = isDelay
        ? `Most of the added time is spent in ${what}.`
        : `Most of the added failures are those of ${what}.`
      // The account already names a function, but knows a route only by its address.
      return {
        origin: { is: 'work', step },
        expectsFinding: true,
        ...(callee.kind === 'route' && { cause }),
      }
    }
    case 'wait':
      return {
        origin: { is: 'instance', step },
        cause: `Most of the added time is a wait before ${what} begins${where}. The requests arrive in time, but the event loop of that process is too busy to start them.`,
        remedy: `Find what keeps the event loop busy${where}, with mpreg profile cpu, or add an instance.`,
      }
    case 'silence':
      return {
        origin: { is: 'instance', step },
        cause: `The requests are no longer served by ${what}${where}.`,
        remedy: `Check that the process${where} is running and can be reached, and take it out of the balancer meanwhile.`,
      }
    case 'way':
      // The other instances of the caller use the same way.
      if (isDelay && scope?.label === 'node')
        return {
          origin: { is: 'instance', step: callerOf(degradation) },
          cause: `Only ${scope.value} waits longer for the answers of ${what}, which itself ${own}. The evidence does not decide between a busy event loop in that process and its own network.`,
          remedy: `Run mpreg profile cpu on ${scope.value}, and check the network of its machine.`,
        }
      return {
        origin: { is: 'link', step },
        cause: isDelay
          ? `The link to ${what}${where} is slow: most of the added time is on the way there and back, and the callee itself ${own}.`
          : `The requests fail on the way to ${what}${where} or back, and not in the callee itself.`,
        remedy: `Check the network between the two, and any proxy or balancer on the way.${isAsBefore ? ' The callee itself is healthy.' : ''}`,
      }
    case 'caller':
      return {
        origin: { is: 'work', step: callerOf(degradation) },
        cause: `The caller's timeout is probably too short: it gives up on ${what} sooner than before, although that has not become slower.`,
        remedy: `Raise the caller's timeout well above ${timeText(calleeMs.before)}, which is the usual time of ${what}.`,
      }
  }
}

function callerOf({ contributions, series }: Degradation): PathStep {
  const service = dominantValue(contributions, 'service')
  const caller = series.kind === 'dependency' ? dominantValue(contributions, 'caller') : undefined
  return pathStep({ service, ...(caller === undefined ? series : callingWork(caller)) })
}

function workText({ kind, name, service }: PathStep, { namesService }: Degradation): string {
  if (kind === 'dependency') return name
  return service === undefined || !namesService ? `'${name}'` : `'${name}' of ${service}`
}
