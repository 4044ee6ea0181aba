/** Describes a degradation in the words of an operator. */

import { callingWork, USER_IDENTITY } from '../../../core/base/index.ts'
import { asSentence } from '../../../core/telemetry/index.ts'
import {
  type DUPLICATE_SEND,
  type MissReason,
  rounded,
  sizeText,
  type WorkChange,
  type WorkKind,
  workflowOfQueue,
} from '../../../core/wire/index.ts'
import { countText, listed, timeText } from './amounts.ts'
import {
  affectedValues,
  type Degradation,
  dominantValue,
  type Levels,
  type Symptom,
  soleServiceOf,
} from './degradation.ts'
import { levelStatement } from './level-wording.ts'
import { isAskedFor, isRequester, type Scope, type ScopeLabel, type Series } from './slices.ts'

/** Names the operations of a series in the plural, by kind and operation, or else by kind. */
const OPERATIONS: Readonly<Record<string, (name: string) => string>> = {
  call: (name) => `calls of '${name}'`,
  'message send': (name) => {
    const workflow = workflowOfQueue(name)
    return workflow === undefined ? `sends to queue '${name}'` : `starts of workflow '${workflow}'`
  },
  message: (name) => {
    const workflow = workflowOfQueue(name)
    return workflow === undefined
      ? `messages of queue '${name}'`
      : `attempts of workflow '${workflow}'`
  },
  'publication publish': (name) => `publications to '${name}'`,
  'publication deliver': (name) => `deliveries of '${name}'`,
  lock: (name) => `requests for lock '${name}'`,
  'lock hold': (name) => `holders of lock '${name}'`,
  'cache read': (name) => `reads of cache namespace '${name}'`,
  'cache load': (name) => `loads of cache namespace '${name}'`,
  connection: (name) => `connections of ${name}`,
  'connection reconnect': (name) => `reconnections of ${name}`,
  storage: (name) => `storage operations '${name}'`,
  step: (name) => `attempts of ${stepText(name)}`,
  run: (name) => `runs of workflow '${name}'`,
  dependency: (name) => `requests to ${name}`,
  'dependency acquire': (name) => `requests for a pooled connection to ${name}`,
  'dependency hold': (name) => `uses of a pooled connection to ${name}`,
  admission: (name) => name,
  database: (name) => `statements in ${name}`,
  resource: (name) => `readings of ${name}`,
  route: (name) => `requests for '${name}'`,
  'route refused': (name) => `refused requests for '${name}'`,
}

const PREDICATES: Partial<Record<Symptom, string>> = {
  failures: 'fail',
  expired: 'expire before they are handled',
  dropped: 'are dropped',
  refused: 'are refused',
  abandoned: 'time out or are given up',
  no_subscriber: 'reach no subscriber',
  loads: 'miss',
}

const LABEL_NOUNS: Readonly<Record<ScopeLabel, string>> = {
  version: 'versions',
  release: 'releases',
  node: 'nodes',
  program: 'programs',
  caller: 'callers',
  service: 'services',
  entry: 'entry nodes',
  key: 'keys',
}
const CALLER_NOUNS: Partial<Record<WorkKind, string>> = {
  message: 'the handler of ',
  publication: 'a subscriber of ',
  step: 'step ',
  route: 'route ',
}
const REASONS: Readonly<Record<MissReason | typeof DUPLICATE_SEND, string>> = {
  duplicate: 'Most sends to it are dropped as duplicates of an earlier message.',
  deleted: 'Most of the missed entries had been deleted.',
  evicted: 'Most of the missed entries had been evicted, because the cache is full.',
  expired: 'Most of the missed entries had reached the end of their time to live.',
  invalidated: 'Most of the missed entries had been invalidated.',
  unknown: 'Most of the missed keys had not been in the cache lately.',
}
/** A function is a more exact source of traffic than the program that runs it. */
const SENDER_LABELS = ['caller', 'program'] as const
const EVIDENCE_LABELS = [
  'service',
  'node',
  'version',
  'release',
  'program',
  'caller',
  'key',
] as const
/** Consumers that have not named their program are measured under their folded ids. */
const UNNAMED_CONSUMERS = 'consumer_*'
const OTHER_CHANGES_MAX = 3
export const UNKNOWN_CAUSE = 'The cause is unknown.'

/** Says what is wrong, with numbers, and after which change. */
export function summaryOf(degradation: Degradation, similarTopic: string | undefined): string {
  const { change, error, reason = '', symptom } = degradation
  const which = degradation.hasOtherErrors ? 'most frequent error' : 'error'
  const statement = capitalized(`${statementOf(degradation)}${comparisonOf(degradation)}.`)
  return [
    statement,
    ...mainSenderText(degradation),
    ...openWorkText(degradation),
    ...(Object.hasOwn(REASONS, reason) ? [REASONS[reason as keyof typeof REASONS]] : []),
    ...(similarTopic === undefined ? [] : [`Did you mean '${similarTopic}'?`]),
    ...(change === undefined ? [] : [changeText(change)]),
    ...(error === undefined || symptom === 'loads'
      ? []
      : [asSentence(`The ${which} is: ${error}`)]),
  ].join(' ')
}

export function changeText(change: Pick<WorkChange, 'at' | 'comparison' | 'summary'>): string {
  const { at, comparison, summary } = change
  if (comparison !== undefined) return asSentence(`A setting differs there: ${summary}`)
  return asSentence(`This began after a change at ${clockTime(at)}: ${summary}`)
}

/** Says in a short sentence what else the same subject suffers. */
export function resultOf(degradation: Degradation): string {
  return `As a result, ${statementOf(degradation)}.`
}

/** Says what else changed about the same subject, where either may have caused the other. */
export function coincidenceOf(degradation: Degradation): string {
  const statement = `Meanwhile, ${statementOf(degradation)}${comparisonOf(degradation)}.`
  return [statement, ...mainSenderText(degradation)].join(' ')
}

/** States the factor of a surge, which hints at the number of attempts or of items in a loop. */
export function growthOf({ levels: { now, usual = 0 }, series }: Degradation): string[] {
  const what = series.kind === 'step' ? 'the rate of attempts' : 'the traffic'
  return usual === 0 ? [] : [`${what} is ${rounded(now / usual)} times as high as before`]
}

export function evidenceOf(degradation: Degradation, { blamesCallee = false } = {}): string[] {
  const { affected, operations, otherChanges = [], scope, series, since } = degradation
  // The release of an innocent caller would look like a suspect, unless its others are spared.
  const isShown = (label: ScopeLabel) =>
    !blamesCallee || label === scope?.label || (label !== 'release' && label !== 'version')
  const counted =
    operations === 0
      ? ''
      : `; ${Math.round(affected)} of the latest ${Math.round(operations)} ${operationsOf(series)} are affected`
  return [
    `this began at ${clockTime(since, true)}${counted}`,
    ...EVIDENCE_LABELS.filter(isShown).flatMap((label) => {
      const values = shownValues(degradation, label)
      return values.length === 0 ? [] : `affected ${labelNoun(label, series)}: ${listed(values)}`
    }),
    ...otherChanges
      .slice(0, OTHER_CHANGES_MAX)
      .map(({ at, comparison, summary }) =>
        comparison
          ? `another difference: ${summary}`
          : `another change at ${clockTime(at)}: ${summary}`,
      ),
  ]
}

function shownValues(degradation: Degradation, label: ScopeLabel): string[] {
  const values = affectedValues(degradation, label).filter((one) => one !== UNNAMED_CONSUMERS)
  if (label === 'caller') return values.map((one) => callerText(one, degradation))
  // The callers say more exactly than their programs where the work comes from.
  const hasCallers = affectedValues(degradation, 'caller').length > 0
  if (label === 'program' && hasCallers && isRequester(label, degradation.series)) return []
  return label === 'service' && !degradation.namesService ? [] : values
}

function statementOf(degradation: Degradation): string {
  const { affected, levels, reading, series, symptom } = degradation
  const operations = `${operationsOf(series)}${serviceText(degradation)}`
  if (reading !== undefined) return levelStatement(degradation, reading, operations)
  const what = `${operations}${whereOf(degradation)}`
  const level = levelText(symptom, levels, levels.now)
  const predicate = PREDICATES[symptom]
  if (predicate !== undefined) return `${level} of ${what} ${predicate}`
  if (symptom === 'unheard')
    return `${what} reach no subscriber: ${Math.round(affected)} were lost lately`
  if (symptom === 'surged') return `${what} have risen to ${level}`
  if (symptom === 'stopped' && series.kind === 'run')
    return levels.now === 0 ? `${what} no longer end` : `${what} end at only ${level}`
  if (symptom === 'stopped')
    return levels.now === 0 ? `${what} have stopped` : `${what} have fallen to ${level}`
  if (symptom === 'bytes') {
    const grown =
      series.kind === 'call' ? `answers of '${series.name}'${whereOf(degradation)}` : what
    return `${grown} have grown to ${level} each`
  }
  return timeStatement(degradation, what, level)
}

function timeStatement(degradation: Degradation, what: string, level: string): string {
  const { levels, series } = degradation
  if (series.kind === 'resource') {
    const loop = `the event loop of ${listed(affectedValues(degradation, 'node'))} is blocked`
    return levels.beyond === undefined
      ? `${loop}, and delays all work there by ${level}`
      : `${loop}, so the share of all work there that waits more than ${timeText(levels.beyond)} is ${level}`
  }
  const [verb, tail] = timeWords(degradation)
  if (series.kind === 'step' && levels.beyond === undefined)
    return `${stepText(series.name)}${whereOf(degradation)} takes ${level}${tail}`
  return levels.beyond === undefined
    ? `${what} ${verb} ${level}${tail}`
    : `${level} of ${what} ${verb} more than ${timeText(levels.beyond)}${tail}`
}

/** Returns the words before and after a duration. */
function timeWords({ series, symptom }: Degradation): readonly [string, string] {
  if (symptom === 'wait') return ['wait', '']
  if (symptom === 'own_time') return ['take', ' outside nested calls']
  if (series.operation === 'hold') return ['keep it for', '']
  return ['take', isHandler(series) ? ' to handle' : '']
}

/** Whether this is the handler of a plain queue, and not the code of a workflow. */
export function isHandler({ kind, name, operation }: Series): boolean {
  return kind === 'message' && operation === 'handle' && workflowOfQueue(name) === undefined
}

function comparisonOf({ levels, reading, scope, series, symptom }: Degradation): string {
  if (symptom === 'unheard' || reading !== undefined) return ''
  const { others, usual } = levels
  const text = (level: number): string => levelText(symptom, levels, level)
  const past =
    usual === undefined ? '' : `, ${symptom === 'stopped' ? 'down' : 'up'} from ${text(usual)}`
  if (others === undefined || scope === undefined) return past
  const elsewhere = `${text(others)} for other ${labelNoun(scope.label, series)}`
  return past === '' ? `, compared with ${elsewhere}` : `${past} (${elsewhere})`
}

/** Returns the node, caller or other label values that the statement of a degradation names. */
export function namedScopes(degradation: Degradation): Scope[] {
  return [placeOf(degradation), mainSenderOf(degradation)].filter((one) => one !== undefined)
}

function labelNoun(label: ScopeLabel, { kind }: Series): string {
  return label === 'key' && kind === 'call' ? 'credentials' : LABEL_NOUNS[label]
}

/** Names the one service that does the work or asks for it, unless the place names it anyway. */
function serviceText(degradation: Degradation): string {
  const { namesService, series } = degradation
  const service = soleServiceOf(degradation)
  if (!namesService || service === undefined) return ''
  if (series.kind === 'route') return ` of ${service}`
  const { label, value = '' } = placeOf(degradation) ?? {}
  if (label === 'service' || (label === 'caller' && callingWork(value).service === service))
    return ''
  if (series.kind === 'call') return ` of ${service}`
  return ` ${scopeText({ label: 'service', value: service }, degradation)}`
}

function whereOf(degradation: Degradation): string {
  const place = placeOf(degradation)
  if (place === undefined) return ''
  // The only instance of a service often has its name.
  const isRepeated = place.label === 'node' && serviceText(degradation) === ` of ${place.value}`
  return isRepeated ? '' : ` ${scopeText(place, degradation)}`
}

/** Without a scope, this is the only source of the traffic, or the only one who does the work. */
function placeOf(degradation: Degradation): Scope | undefined {
  const { scope, series } = degradation
  if (scope !== undefined) return scope
  const isTraffic = degradation.symptom === 'surged' || degradation.symptom === 'stopped'
  const sender = isTraffic ? soleSenderOf(degradation) : undefined
  if (sender !== undefined) return sender
  const isOfWorkflow = series.kind === 'message' && workflowOfQueue(series.name) !== undefined
  if (series.kind === 'step' || series.kind === 'run' || isOfWorkflow) return undefined
  const isExecuted = ['call', 'route', 'storage', 'cache'].includes(series.kind)
  const label = isExecuted ? 'node' : 'program'
  const [value, ...others] = affectedValues(degradation, label)
  const isNamed = value !== undefined && value !== UNNAMED_CONSUMERS
  return isNamed && others.length === 0 ? { label, value } : undefined
}

function soleSenderOf(degradation: Degradation): Scope | undefined {
  const { contributions, series } = degradation
  for (const label of SENDER_LABELS) {
    const value = dominantValue(contributions, label)
    const isSole = affectedValues(degradation, label).length === 1
    if (value !== undefined && isSole && isRequester(label, series)) return { label, value }
  }
  return undefined
}

/** Returns the source of most of a surge that has several, such as a program that has joined. */
function mainSenderOf(degradation: Degradation): Scope | undefined {
  const { contributions, scope, series, symptom } = degradation
  if (symptom !== 'surged' || scope !== undefined || soleSenderOf(degradation)) return undefined
  for (const label of SENDER_LABELS) {
    const value = dominantValue(contributions, label)
    if (value !== undefined && isRequester(label, series)) return { label, value }
  }
  return undefined
}

function mainSenderText(degradation: Degradation): string[] {
  const sender = mainSenderOf(degradation)
  return sender === undefined ? [] : [`Most come ${scopeText(sender, degradation)}.`]
}

function openWorkText(degradation: Degradation): string[] {
  const { flood, ignoredSignal, namesService, reading, series } = degradation
  const holder = series.kind === 'dependency' ? reading?.labels.key : undefined
  if (holder !== undefined)
    return [`Most of its connections are held by ${callerText(holder, { namesService })}.`]
  if (ignoredSignal !== undefined) return [`They receive signal '${ignoredSignal}' instead.`]
  if (flood === undefined) return []
  return [`They piled up when ${countText(flood.count)} arrived ${scopeText(flood, degradation)}.`]
}

/** @param name The name under which a step is measured, `WORKFLOW/STEP`. */
function stepText(name: string): string {
  const slash = name.indexOf('/')
  return `step '${name.slice(slash + 1)}' of workflow '${name.slice(0, slash)}'`
}

function scopeText({ label, value }: Scope, { namesService, series }: Degradation): string {
  switch (label) {
    case 'version':
    case 'release':
      return `in ${label} ${value}`
    case 'node':
      return `on ${value}`
    case 'entry':
      return `through ${value}`
    case 'key':
      return `with ${series.kind === 'call' ? 'credential' : 'key'} '${value}'`
    case 'program':
      if (value === UNNAMED_CONSUMERS) return 'at consumers without a name'
      return `${isRequester(label, series) ? 'from' : 'at'} ${value === USER_IDENTITY ? 'users' : value}`
    case 'caller':
      return `from ${callerText(value, { namesService })}`
    case 'service':
      return `${isAskedFor(series) ? 'by' : 'in'} ${value}`
  }
}

/** @param label The label `caller`, or the name of a program. */
export function callerText(
  label: string,
  { namesService }: Pick<Degradation, 'namesService'> = {},
): string {
  const { kind, name, service } = callingWork(label)
  const owner = namesService && service !== undefined ? ` of ${service}` : ''
  return `${CALLER_NOUNS[kind as WorkKind] ?? ''}'${name}'${owner}`
}

export function operationsOf({ kind, name, operation }: Series): string {
  const named = OPERATIONS[`${kind} ${operation}`] ?? OPERATIONS[kind]
  return named?.(name) ?? `operations of ${kind} '${name}'`
}

function levelText(symptom: Symptom, { beyond }: Levels, level: number): string {
  if (beyond !== undefined || symptom in PREDICATES) return `${rounded(level * 100)} %`
  if (symptom === 'bytes') return sizeText(level)
  if (symptom !== 'stopped' && symptom !== 'surged') return timeText(level)
  return level >= 1 ? `${rounded(level)} a second` : `${rounded(level * 60)} a minute`
}

function clockTime(seconds: number, withSeconds = false): string {
  return `${new Date(seconds * 1000).toISOString().slice(11, withSeconds ? 19 : 16)} UTC`
}

/** A problem keeps its start when a later report has another, and its evidence has to agree. */
export function withOnset(evidence: string, since: number): string {
  return evidence.replace(
    /^(this began at )[\d:]{8} UTC/,
    (_, words) => words + clockTime(since, true),
  )
}

export function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1)
}
