/** Refuses a list of events that is far too large, before copies of it exhaust the memory. */
import { InvalidOptionError } from '../../core/wire/browser.ts'
import { EVENT_CHARACTERS_PER_CALL_MAX, eventCountProblem } from '../wire/browser.ts'
import type { NamedEvent } from './event-api.ts'

/**
 * Only the node can apply the exact limit, because it does not store the data that a schema strips
 * or that no workflow takes. This margin is more than a message to a node can carry.
 */
const CHARACTERS_MAX = 3 * EVENT_CHARACTERS_PER_CALL_MAX

/** @throws {InvalidOptionError} If there are too many events, or they have too much data. */
export function checkListSize(events: readonly NamedEvent[]): void {
  const problem = eventCountProblem(events.length)
  if (problem !== undefined) throw new InvalidOptionError(problem)
  let characters = 0
  for (const { data } of events) {
    characters += leastCharacters(data)
    if (characters > CHARACTERS_MAX)
      throw new InvalidOptionError(
        `one call can send events with ${EVENT_CHARACTERS_PER_CALL_MAX} characters, and this one has far more; divide the list, or send references to the data`,
      )
  }
}

/** Returns a lower bound of a value's length as JSON, without encoding it. */
function leastCharacters(data: unknown): number {
  let characters = 0
  // The loop also visits the objects that it adds, each of them once.
  const objects = new Set<object>([[data]])
  for (const object of objects) {
    if (ArrayBuffer.isView(object)) characters += object.byteLength
    else if (!('toJSON' in object))
      for (const value of Object.values(object)) {
        characters += typeof value === 'string' ? value.length + 2 : 2
        if (typeof value === 'object' && value !== null) objects.add(value)
      }
  }
  return characters
}
