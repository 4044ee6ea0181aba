/** Turns the options `on`, `receives` and `cancelOn` into the triggers that a queue stores. */
import { type OptionRule, optionProblem } from '../../core/base/index.ts'
import { InvalidOptionError } from '../../core/wire/browser.ts'
import {
  KEYED_EVENT_RULES,
  START_RULES,
  type StoredTrigger,
  TRIGGERS_CHARACTERS_MAX,
  type TriggeredStart,
  triggerProblem,
} from '../wire/browser.ts'
import type { TriggerOptions } from './event-api.ts'

type Entry = Pick<StoredTrigger, 'event' | 'key'> & TriggeredStart

/**
 * @param declared The events of the contract, if it lists any.
 * @throws {InvalidOptionError} If the options are wrong, or contradict each other.
 */
export function triggersOf(
  workflow: string,
  options: TriggerOptions,
  declared?: object,
): StoredTrigger[] {
  function refuse(problem: string | false | undefined): void {
    if (problem) throw new InvalidOptionError(`workflow '${workflow}': ${problem}`)
  }
  function entriesOf(
    option: keyof TriggerOptions,
    more?: Readonly<Record<string, OptionRule>>,
  ): Entry[] {
    const given: unknown[] = [options[option] ?? []].flat()
    const all = given.map((one) => (typeof one === 'string' ? { event: one } : one) as Entry)
    for (const [at, one] of all.entries()) {
      refuse(optionProblem(option, one, { ...KEYED_EVENT_RULES, ...more }))
      refuse(
        all.findIndex(({ event }) => event === one.event) < at &&
          `${option} has event '${one.event}' twice`,
      )
    }
    return all
  }

  const byEvent = new Map<string, StoredTrigger>()
  for (const { event, key, ...starts } of entriesOf('on', START_RULES))
    byEvent.set(event, { event, key, starts })
  const keys = [...new Set([...byEvent.values()].map(({ key }) => key))]
  const common = keys.length === 1 ? keys[0] : undefined
  for (const [option, effect] of [
    ['receives', 'signals'],
    ['cancelOn', 'cancels'],
  ] as const)
    for (const { event, key } of entriesOf(option)) {
      const known = byEvent.get(event)
      refuse(key && known?.key && key !== known.key && `event '${event}' can have only one key`)
      byEvent.set(event, { ...known, event, key: key ?? known?.key ?? common, [effect]: true })
    }

  const triggers = [...byEvent.values()].sort((a, b) => (a.event < b.event ? -1 : 1))
  const findsRuns = triggers.some(({ cancels, signals }) => cancels || signals)
  for (const one of triggers) {
    refuse(triggerProblem(one))
    refuse(
      declared && !Object.hasOwn(declared, one.event) && `the contract has no event '${one.event}'`,
    )
    refuse(
      findsRuns &&
        !one.key &&
        `event '${one.event}' of on needs a key, by which later events find its run`,
    )
  }
  refuse(
    JSON.stringify(triggers).length > TRIGGERS_CHARACTERS_MAX &&
      `its triggers exceed ${TRIGGERS_CHARACTERS_MAX} characters as JSON; divide the workflow`,
  )
  return triggers
}
