/** Turns the options `on`, `receives` and `cancelOn` into the triggers that a queue stores. */
import { type OptionRule, optionProblem } from '../../core/base/index.ts'
import { InvalidOptionError } from '../../core/wire/browser.ts'
import {
  KEYED_EVENT_RULES,
  MATCHED_FIELDS_MAX,
  matchedFieldOf,
  START_RULES,
  type StoredTrigger,
  TRIGGERS_CHARACTERS_MAX,
  type TriggeredStart,
  triggerProblem,
} from '../wire/browser.ts'
import type { TriggerOptions } from './event-api.ts'

interface Entry extends Pick<StoredTrigger, 'event' | 'key'>, TriggeredStart {
  readonly sameAs?: string | undefined
  readonly match?: string | undefined
}

/** Two triggers whose keys are compared, although nothing says that they name the same thing. */
type MixedKeys = readonly [earlier: StoredTrigger, later: StoredTrigger]

/**
 * @param declared The events of the contract, if it lists any.
 * @throws {InvalidOptionError} If the options are wrong, or contradict each other.
 */
export function triggersOf(
  workflow: string,
  options: TriggerOptions,
  declared?: object,
): StoredTrigger[] {
  const { key: field } = KEYED_EVENT_RULES
  function refuse(problem: string | false | undefined): void {
    if (problem) throw new InvalidOptionError(`workflow '${workflow}': ${problem}`)
  }
  function checked(
    option: keyof TriggerOptions,
    more: Readonly<Record<string, OptionRule>>,
  ): Entry[] {
    const all = entriesOf(options[option])
    for (const [at, one] of all.entries()) {
      refuse(optionProblem(option, one, { ...KEYED_EVENT_RULES, ...more, sameAs: field }))
      refuse(
        all.findIndex(({ event }) => event === one.event) < at &&
          `${option} has event '${one.event}' twice`,
      )
      refuse(
        one.sameAs &&
          !one.key &&
          !one.match &&
          `sameAs of event '${one.event}' needs a key beside it`,
      )
    }
    return all
  }

  const on = checked('on', START_RULES)
  const byEvent = new Map<string, StoredTrigger>()
  for (const { event, key, sameAs: _, ...starts } of on) byEvent.set(event, { event, key, starts })
  const keys = [...new Set(on.map(({ key }) => key))]
  const common = keys.length === 1 ? keys[0] : undefined
  for (const [option, effect] of [
    ['receives', 'signals'],
    ['cancelOn', 'cancels'],
  ] as const)
    for (const entry of checked(option, { match: field })) {
      const { event, match, key = match } = entry
      const known = byEvent.get(event)
      const isByKey = match === undefined || match === common
      refuse(matchProblem(entry, on, common))
      refuse(key && known?.key && key !== known.key && `event '${event}' can have only one key`)
      byEvent.set(event, { ...known, event, key: key ?? known?.key ?? common, [effect]: isByKey })
    }

  const triggers = [...byEvent.values()].sort((a, b) => (a.event < b.event ? -1 : 1))
  for (const one of triggers) {
    refuse(triggerProblem(one))
    refuse(
      declared && !Object.hasOwn(declared, one.event) && `the contract has no event '${one.event}'`,
    )
  }
  refuse(jointProblem(triggers))
  return triggers
}

/** @throws {InvalidOptionError} Like {@link triggersOf}, and if a key has two names. */
export function checkTriggers(workflow: string, options: TriggerOptions): void {
  const [mixed] = mixedKeysOf(options, triggersOf(workflow, options))
  const problem = mixed
    ? (sameAsProblem(options, mixed) ?? mixedKeysText(mixed))
    : mixedDebouncesProblem(entriesOf(options.on))
  if (problem !== undefined) throw new InvalidOptionError(`workflow '${workflow}': ${problem}`)
}

function sameAsProblem(options: TriggerOptions, [earlier, later]: MixedKeys): string | undefined {
  const given = sameAsOf(options, later)
  if (given === undefined) return undefined
  const wanted = sameAsOf(options, earlier) ?? earlier.key
  return `sameAs of event '${later.event}' is '${given}', but it must name the key of event '${earlier.event}': write sameAs: '${wanted}'`
}

function sameAsOf(options: TriggerOptions, { event }: StoredTrigger): string | undefined {
  const entries = [options.on, options.receives, options.cancelOn].flatMap(entriesOf)
  return entries.find((one) => one.event === event && one.sameAs)?.sameAs
}

/** The debounces of one key start their runs in order, so their keys are compared too. */
function mixedDebouncesProblem(on: readonly Entry[]): string | undefined {
  const [first, ...others] = on.filter(({ debounce, key }) => debounce && key)
  const name = first?.sameAs ?? first?.key
  const other = others.find(({ key, sameAs = key }) => key !== first?.key && sameAs !== name)
  if (other === undefined) return undefined
  return `the debounce of event '${other.event}' can end one whose ${name} equals its ${other.key}. If these fields name the same thing, add sameAs: '${name}' beside key: '${other.key}'. Otherwise divide the workflow`
}

/** @param triggers What {@link triggersOf} has made of the options. */
function mixedKeysOf(options: TriggerOptions, triggers: readonly StoredTrigger[]): MixedKeys[] {
  const nameOf = (one: StoredTrigger): string | undefined => sameAsOf(options, one) ?? one.key
  const finding = triggers.filter(({ cancels, signals }) => cancels || signals)
  const starting = triggers.filter(({ starts }) => starts)
  return (starting.length > 0 ? starting : finding).flatMap((earlier) =>
    finding
      .filter((later) => later.key !== earlier.key && nameOf(later) !== nameOf(earlier))
      .map((later): MixedKeys => [earlier, later]),
  )
}

function mixedKeysText([earlier, later]: MixedKeys): string {
  const otherwise = earlier.starts
    ? `. To reach the runs whose starting event had the same ${later.key}, write match: '${later.key}' instead of key`
    : ''
  return `event '${later.event}' reaches the runs whose ${earlier.key} equals its ${later.key}. If these fields name the same thing, add sameAs: '${earlier.key}' beside key: '${later.key}'${otherwise}`
}

function entriesOf(option: unknown): Entry[] {
  const given: unknown[] = [option ?? []].flat()
  return given.map((one) => (typeof one === 'string' ? { event: one } : one) as Entry)
}

function matchProblem(
  { event, key, match, sameAs }: Entry,
  on: readonly Entry[],
  commonKey: string | undefined,
): string | undefined {
  if (match === undefined) return undefined
  if (key !== undefined) return `event '${event}' takes either key or match`
  if (sameAs !== undefined)
    return `match of event '${event}' takes no sameAs: give the field the same name in both events`
  if (match.includes('=='))
    return `match of event '${event}' is the name of a field, such as 'userId', and not an expression`
  if (on.length === 0)
    return `match compares event '${event}' with the event that has started a run, so it needs the option on. To reach a run by its id, write key instead`
  if (match !== commonKey && on.some((one) => one.event === event))
    return `event '${event}' is in on too, so it finds runs by its key: write key: '${match}' in on, and omit match`
  return undefined
}

function jointProblem(triggers: readonly StoredTrigger[]): string | undefined {
  const keyless = triggers.find(({ key }) => key === undefined)
  if (keyless && triggers.some(({ cancels, signals }) => (cancels ?? signals) !== undefined))
    return `event '${keyless.event}' of on needs a key, by which later events find its run`
  if (new Set(triggers.flatMap((one) => matchedFieldOf(one) ?? [])).size > MATCHED_FIELDS_MAX)
    return `its triggers can match at most ${MATCHED_FIELDS_MAX} fields besides the key; divide the workflow`
  if (JSON.stringify(triggers).length > TRIGGERS_CHARACTERS_MAX)
    return `its triggers exceed ${TRIGGERS_CHARACTERS_MAX} characters as JSON; divide the workflow`
  return undefined
}
