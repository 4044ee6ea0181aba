/** Adds the sentences to an investigation. They are made from its numbers alone. */
import { callerLabel, callingWork } from '../../../core/base/index.ts'
import { asSentence } from '../../../core/telemetry/index.ts'
import {
  accountAmount,
  type CaseDifference,
  type InvestigatedRun,
  type Investigation,
  type NotMeasured,
  REFUSED_REQUEST,
  type RestOfTime,
  rounded,
  type WorkRow,
} from '../../../core/wire/index.ts'
import { type Link as BareLink, type Term, workOf } from '../accounts/comparison.ts'
import { growthOf, type TimeTerm } from '../accounts/time.ts'
import { holderText, multipliedText, percent, termText } from '../detectors/account-wording.ts'
import { listed, timeText } from '../detectors/amounts.ts'
import { shiftText } from '../detectors/answer-wording.ts'
import {
  callerText,
  capitalized,
  changeText,
  isHandler,
  operationsOf,
} from '../detectors/wording.ts'
import type { Innocent } from './ruled-out.ts'
import { withServices } from './service-names.ts'

export type Gap = Omit<NotMeasured, 'summary'>
export type RunFacts = Omit<InvestigatedRun, 'summary'>

interface Naming {
  /** Whether the fabric has several services, so that sentences must say which one is meant. */
  readonly namesService?: boolean | undefined
}
type Link = BareLink & Naming

type Worded = 'chain' | 'not_measured' | 'rest' | 'ruled_out' | 'run' | 'summary'

/** An investigation without its sentences. */
export interface Facts extends Omit<Investigation, Worded>, Naming {
  readonly chain: readonly Link[]
  readonly rest: Omit<RestOfTime, 'summary'> | null
  readonly run: RunFacts | null
  readonly ruled_out: readonly Innocent[]
  readonly not_measured: readonly Gap[]
  /** Whether nothing has become worse, except perhaps for failures that the nodes cannot see. */
  readonly isUnchecked?: true
  /** The measurements, which say who calls some work, and which service is behind an address. */
  readonly rows?: readonly WorkRow[]
}

export function worded(facts: Facts): Investigation {
  const { isUnchecked: _, namesService, rows = [], ...shown } = facts
  const { rest, run } = facts
  const named = (link: BareLink) => ({
    ...(namesService ? withServices(link, rows) : link),
    namesService,
  })
  const chain = facts.chain.map(named)
  const isOfRun = run !== null && facts.onset === null
  return {
    ...shown,
    summary: summaryOf({ ...facts, chain }, isOfRun),
    chain: facts.chain.map((link, at) => {
      const said = chain[at] as Link
      return {
        ...link,
        terms: link.terms.map((term, index) => ({
          ...term,
          label: labelOf(said.terms[index] as Term, said),
        })),
        summary: sentences(isOfRun ? runTimeText(said) : statementOf(said), causeOf(said)),
      }
    }),
    rest: rest && { ...rest, summary: restText(rest) },
    run: run && { ...run, summary: runText(run) },
    ruled_out: facts.ruled_out.map((one) => ({ ...one, summary: innocentText(one, facts) })),
    not_measured: facts.not_measured.map((gap) => ({ ...gap, summary: gapText(gap, facts) })),
  }
}

function summaryOf(facts: Facts, isOfRun: boolean): string {
  const { chain, change, code, problem, run, subject, verdict } = facts
  const [first, last] = [chain[0], chain.at(-1)]
  const difference = clearDifference(facts.cases)
  if (run !== null && isOfRun)
    return sentences(runText(run), first && run.waits_for.length === 0 && causeOf(first))
  if (verdict === 'finding' && problem !== null)
    return sentences(problem.summary, refusalsText(last))
  if (subject === null) return 'The fabric has no problem.'
  const what = operationsText({ ...subject, operation: '' }, facts)
  if (facts.isUnchecked) return uncheckedText(first, what)
  if (verdict === 'unchanged')
    return sentences(unchangedText(facts, what), failuresText(first), refusalsText(last))
  if (verdict === 'unknown' || first === undefined || last === undefined)
    return sentences(
      `There are too few measurements of ${what} to tell whether anything has changed.`,
      refusalsText(last),
    )
  return sentences(
    statementOf(first),
    last !== first && `Behind this, ${clauseOf(last)}.`,
    causeOf(last),
    last.error === undefined && errorText(first),
    last.error !== undefined && first.error !== last.error && outerErrorText(first, facts),
    restCauseOf(facts, last),
    // The account has already said which work is repeated.
    !(difference?.source === 'count' && last.terms.some(({ is_cause }) => is_cause)) &&
      difference?.summary,
    run && runText(run),
    code &&
      `A profile of ${code.node} shows that '${code.name}' runs ${percent(code.share)} of the time.`,
    change && changeText(change),
    verdict === 'unexplained' &&
      `No ${last === first ? 'measured' : 'deeper'} cause accounts for half of the effect.`,
  )
}

function outerErrorText(link: Link, facts: Facts): string | undefined {
  const who = isInner(link, facts) ? 'Its callers' : 'Users'
  return link.error && asSentence(`${who} get: ${link.error}`)
}

/** Whether most of this work is done for other work, which may turn its error into another. */
function isInner({ work }: Link, { rows = [] }: Facts): boolean {
  if (work.kind === 'dependency') return true
  const own = rows.filter((row) => callerLabel(row) === callerLabel(work))
  const lead = (row: WorkRow) => (row.labels.caller === undefined ? -1 : 1) * row.cell.count
  return own.reduce((sum, row) => sum + lead(row), 0) > 0
}

function uncheckedText(first: Link | undefined, what: string): string {
  return sentences(
    `${capitalized(what)} are no slower, but their status does not say whether they fail.`,
    failuresText(first),
    'mpreg doctor says how to make their failures visible.',
  )
}

function failuresText(link: Link | undefined): string | undefined {
  return link?.measure === 'failures' ? sentences(statementOf(link), errorText(link)) : undefined
}

function refusalsText(link: Link | undefined): string | undefined {
  if (link?.work.operation !== REFUSED_REQUEST || link.error === undefined) return undefined
  return sentences(statementOf(link), errorText(link))
}

function unchangedText({ answer, chain, subject }: Facts, what: string): string {
  const [first] = chain
  const those = refusalsText(chain.at(-1)) ? `the ${what} that are served` : what
  if (answer === undefined || subject === null)
    return (first && hiddenGrowthText(first, what)) ?? `Nothing has become worse about ${those}.`
  return `${capitalized(what)} are no slower and fail no more often, but ${shiftText(subject.name, answer, 'the')}.`
}

/** One part can become far slower while the total hardly moves, if other waits shrink or vary. */
function hiddenGrowthText(
  { amount: total, measure, terms }: Link,
  what: string,
): string | undefined {
  const grown = terms.find(
    ({ amount, work }) =>
      work !== undefined && growthOf(amount) > Math.max(2 * amount.before, total.before / 2),
  )
  if (measure !== 'time' || grown?.work === undefined) return undefined
  const { before, now } = grown.amount
  return `${capitalized(what)} are not clearly slower as a whole, but ${operationsOf(workOf(grown.work))} take ${timeText(now)} in each, up from ${timeText(before)}.`
}

export function clearDifference(cases: Facts['cases']): CaseDifference | undefined {
  return cases?.differences.find(({ is_clear }) => is_clear)
}

function statementOf(link: Link): string {
  return capitalized(`${clauseOf(link)}.`)
}

function operationsText(work: Link['work'], { namesService }: Naming): string {
  const owner = namesService && work.service !== undefined ? ` of ${work.service}` : ''
  return `${operationsOf(workOf(work))}${owner}`
}

function clauseOf(link: Link): string {
  const { amount, measure, oldest_ms: oldestMs, work } = link
  const what = operationsText(work, link)
  const [before, now] = [amount.before, amount.now].map((one) => accountAmount(measure, one))
  const direction = growthOf(amount) < 0 ? 'down' : 'up'
  const past = before === now ? 'as before' : `${direction} from ${before}`
  const oldest = oldestMs ? `, the oldest for ${timeText(oldestMs)}` : ''
  const held = work.kind === 'lock' ? `lock '${work.name}' is` : `connections to ${work.name} are`
  const statements = {
    time: `${what} take ${now}${isHandler(workOf(work)) ? ' to handle' : ''} on average, ${past}`,
    failures: `${now} of ${what} fail, ${past}`,
    open: `on average ${now} ${what} are unfinished, ${past}${oldest}`,
    running: `on average ${now} ${what} are running, ${past}`,
    held:
      work.kind === 'lock'
        ? `${held} held ${percent(amount.now)} of the time, ${direction} from ${percent(amount.before)}`
        : `on average ${now} ${held} in use, ${past}`,
    rate: amount.now === 0 ? `${what} have stopped, ${past}` : `${what} are at ${now}, ${past}`,
    size: `${what} have ${now} each, ${past}`,
  }
  return statements[measure]
}

function runTimeText({ amount, work }: Link): string {
  const usual = `${operationsOf(workOf(work))} usually take ${timeText(amount.before)}`
  return `It has taken ${timeText(amount.now)}, and ${usual}.`
}

function causeOf(link: Link): string | undefined {
  const causes = link.terms.filter(({ is_cause }) => is_cause)
  if (causes.length > 0)
    return sentences(...causes.slice(0, 3).map((term) => causeText(term, link)))
  return errorText(link)
}

function errorText({ error, work }: Link): string | undefined {
  if (work.operation === REFUSED_REQUEST)
    return error && asSentence(`The route has refused requests after this exception: ${error}`)
  return error && asSentence(`The error is: ${error}`)
}

function restCauseOf({ not_measured: gaps, rest }: Facts, last: Link): string | undefined {
  const delayMs = rest === null ? 0 : growthOf(rest.event_loop_ms)
  if (delayMs > 0 && delayMs >= growthOf(last.amount) / 2)
    return `An estimated ${timeText(delayMs)} of the added time is the wait for a busy event loop.`
  const ms = gaps.find(({ what }) => what === 'time')?.amount
  return ms === undefined
    ? undefined
    : `Of the added time, ${timeText(ms)} is in its own code, or in a wait that is not measured.`
}

function causeText(term: Term, link: Link): string {
  const { amount, count, each_ms: eachMs, name = '' } = term
  const share = percent(Math.min(1, term.share))
  const child = term.work === undefined ? '' : operationsText(term.work, link)
  if (term.answer !== undefined) {
    const shift = shiftText(term.work?.name ?? '', term.answer)
    if (link.measure !== 'time')
      return sentences(
        errorText(link),
        `Of the added failures, ${share} come with a changed answer: ${shift}.`,
      )
    const more = multipliedText(term.led_to?.map(workOf) ?? [])
    return `Of the added time, ${timeText(growthOf(amount))} is ${more}, because ${shift}.`
  }
  switch (link.measure) {
    case 'time':
      return `Of the added time, ${timeText(growthOf(amount))} is ${termText(timeTermOf(term))}.`
    case 'failures':
      return `Of the added failures, ${share} come with failed ${child}.`
    case 'running':
      return `Of the added ones, ${share} are in ${child}.`
    case 'size':
      return `Of the added size, ${share} comes with ${child}.`
    case 'open':
      return `Of the added ones, ${share} wait for ${name}.`
    case 'rate':
      return `Of the difference, ${share} comes from ${callerText(name, link)}.`
    case 'held': {
      const holder = { name, eachMs: eachMs ?? amount, perSecond: count ?? amount, held: amount }
      return holderText(
        { ...holder, share: amount.now / link.amount.now },
        link.work.kind === 'lock',
      )
    }
  }
}

function timeTermOf(term: Term): TimeTerm {
  const { amount: ms, count = ms, each_ms: eachMs = ms, is, name = '', share, work } = term
  if (work !== undefined) {
    const grewBy = term.grew_by ?? 'duration'
    return { is: 'child', ms, share, line: workOf(work), count, eachMs, failures: count, grewBy }
  }
  if (is === 'wait') return { is, ms, share, reason: name }
  return { is: is === 'transit' || is === 'sequence' ? is : 'rest', ms, share }
}

/** Returns a few words for the picture of an account. */
function labelOf({ answer, is, name = '', work }: Term, link: Link): string {
  if (answer !== undefined) return `${answer.kind} from ${work?.name}`
  if (work?.kind === 'step') return `step ${work.name.slice(work.name.indexOf('/') + 1)}`
  if (work !== undefined)
    return work.operation === 'acquire'
      ? `wait for ${work.kind === 'lock' ? 'lock' : 'the pool of'} ${work.name}`
      : work.name
  if (is === 'wait') return `wait for ${name}`
  if (is === 'holder' || is === 'sender') return callingWork(name).name
  if (is === 'transit') return 'on the way'
  if (is === 'sequence') return 'no longer overlapping'
  if (link.measure === 'time' && link.terms.length > 1) return 'own code or not measured'
  if (link.measure === 'failures' && link.terms.length > 1) return 'its own failures'
  return link.terms.length > 1 ? 'the rest' : link.work.name
}

function restText(rest: NonNullable<Facts['rest']>): string {
  const { event_loop_ms: loop, ms, processor_ms_max: processor } = rest
  return sentences(
    `Of the ${timeText(ms.now)} outside nested work, the event loop's delay is an estimated ${bare(loop.now)} (${bare(loop.before)} before).`,
    processor.now > 0 &&
      `Processor time is at most ${bare(processor.now)}, a bound that includes all other work of its nodes.`,
    rest.unmeasured_ms_min >= 1 &&
      `So at least ${timeText(rest.unmeasured_ms_min)} is a wait for something else.`,
  )
}

function runText(run: RunFacts): string {
  const { error, failed_step: step, id, in_its_way: others, ms, state } = run
  const waits = (one: Pick<RunFacts, 'state' | 'waits_for'>) =>
    one.waits_for.length > 0 ? `waits for ${listed(one.waits_for)}` : `is ${one.state}`
  const where = step === null ? '' : ` in step '${step}'`
  const ended = `${state === 'failed' ? `failed${where}` : `ended as ${state}`} after ${timeText(ms)}`
  const outcome = !run.has_ended ? `has been open for ${timeText(ms)}, and ${waits(run)}` : ended
  return sentences(
    `'${id}' ${outcome}.`,
    error && asSentence(`The error is: ${run.cause ?? error}`),
    state === 'running' && run.last_step && `The last step that has ended is '${run.last_step}'.`,
    run.unused_signals.length > 0 &&
      `It has not used these signals that it received: ${listed(run.unused_signals)}.`,
    ...others.slice(0, 3).map((one) => `In its way is '${one.id}', which ${waits(one)}.`),
  )
}

function innocentText({ amount, measure = 'time', what, work }: Innocent, facts: Facts): string {
  if (amount === undefined) {
    const isWithheld = facts.not_measured.some((gap) => gap.what === 'changes')
    return `No ${isWithheld ? 'deploy or start' : 'deploy, start, setting or action'} was recorded in the 15 minutes before.`
  }
  const [before, now] = [amount.before, amount.now].map((one) => accountAmount(measure, one))
  const past = before === now ? 'as before' : `and ${before} before`
  const operations = work === undefined ? '' : operationsText(work, facts)
  const texts = {
    child:
      measure === 'time'
        ? `${capitalized(operations)}: ${now} in each, ${past}.`
        : `${capitalized(operations)}: ${now} fail, ${past}.`,
    rate: `Traffic has not grown: ${operations} are at ${now}, ${past}.`,
    failures: `Failures have not grown: ${now} of ${operations} fail, ${past}.`,
    time: `It is no slower: ${operations} take ${now}, ${past}.`,
    event_loop: `The event loop is not the cause: its mean delay is ${now}, ${past}.`,
    processor: `Processor time is not the cause: its nodes use ${now} for each, including all their other work.`,
    change: '',
  }
  return texts[what]
}

function gapText({ amount = 0, what }: Gap, { asked, chain }: Facts): string {
  switch (what) {
    case 'nodes':
      return `${amount} of ${asked} nodes did not answer, so their work is missing.`
    case 'history':
      return 'The history has no such work in one of the two periods.'
    case 'resolution':
      return `The history of that time has steps of ${timeText(1000 * amount)}, which blur a shorter effect.`
    case 'time':
      return `What it does during ${timeText(amount)} of the added time. Wrap native, UDP and HTTP/2 clients in node.measure to see them, or run mpreg profile.`
    case 'process':
      return 'Its processor time and event loop are not known, because it may run outside the main thread of a measured node.'
    case 'remote':
      return `What happens inside ${chain.at(-1)?.work.name}, and on the network to it.`
    case 'steps':
      return `The ${rounded(amount)} earliest steps of the run are not included.`
    case 'changes':
      return 'Settings and actions of operators are left out, because they need the permission read_changes.'
    case 'payloads':
      return "Stack traces and the application's attributes are shown only to operators. Use a token with the role operator, on a node with the setting mgmt_enabled."
  }
}

function bare(ms: number): string {
  return accountAmount('time', ms)
}

function sentences(...parts: (string | false | null | undefined)[]): string {
  return parts.filter(Boolean).join(' ')
}
