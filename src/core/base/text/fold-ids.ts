/** Removes the ids from names, so that similar names share a row of the table of measurements. */

const CHARACTERS_MAX = 200

/**
 * Matches a part of a name that is an id: a UUID, a number, or eight or
 * more letters and digits with at least two digits. Short words such as `v2` and `s3` stay.
 */
const IDS =
  /(?<![a-z\d])(?:[a-f\d]{8}(?:-[a-f\d]{4}){3}-[a-f\d]{12}|\d+|(?=[a-z]*\d[a-z]*\d)[a-z\d]{8,})(?![a-z\d])|(?<=[a-z])\d{3,}(?![a-z\d])/gi

/** Random ids after a prefix, such as those of a model's tool calls, may have fewer digits. */
const LONG_WORDS = /(?<=[_:-])[a-z\d]{20,}/gi

/** Replaces the ids in a name: `orders.4711.paid` becomes `orders.*.paid`. */
export function foldIds(name: string): string {
  return name.slice(0, CHARACTERS_MAX).replace(IDS, '*').replace(LONG_WORDS, foldIfRandom)
}

/**
 * A name in camel case consists mostly of syllables in lower case. Random letters change their case
 * too often for that, and have too few vowels.
 */
function foldIfRandom(word: string): string {
  const runs = word.match(/[A-Z]?[a-z]+/g) ?? []
  const readable = runs.filter((run) => run.length > 2 && /[aeiouy]/i.test(run))
  return runs.length > 3 && readable.join('').length < 0.65 * word.length ? '*' : word
}
