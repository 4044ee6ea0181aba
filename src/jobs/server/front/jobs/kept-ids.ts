/**
 * The id of a kept run is derived from its former one, so the index of ids finds all runs that have
 * had an id, even after their successor has been pruned.
 */
import { createHash } from 'node:crypto'
import { keptIdStem } from '../../../wire/index.ts'

const ID_CHARACTERS_MAX = 128
const DIGEST_CHARACTERS = 12
const SUFFIX_CHARACTERS = keptIdStem('').length + 2 * DIGEST_CHARACTERS

/** @param occasion Tells this run from the others that have lost the id. */
export function keptIdOf(id: string, occasion: string): string {
  return keptIdPrefix(id) + digestOf(occasion, id)
}

export function keptIdPrefix(id: string): string {
  return keptIdStem(id) + digestOf(id, id)
}

export function wasKeptFrom(id: string, formerId: string): boolean {
  return id.startsWith(keptIdStem(formerId)) && id.startsWith(keptIdPrefix(formerId))
}

/** Returns undefined if this is not the id of a kept run, or if its former id was cut. */
export function formerIdIn(id: string): string | undefined {
  const formerId = id.slice(0, -SUFFIX_CHARACTERS)
  return wasKeptFrom(id, formerId) ? formerId : undefined
}

/** A long owner leaves less room for the two digests, which then use a denser encoding. */
function digestOf(text: string, formerId: string): string {
  const room = Math.floor((ID_CHARACTERS_MAX - keptIdStem(formerId).length) / 2)
  const hash = createHash('sha256').update(text)
  return room < DIGEST_CHARACTERS
    ? hash.digest('base64url').slice(0, room)
    : hash.digest('hex').slice(0, DIGEST_CHARACTERS)
}
