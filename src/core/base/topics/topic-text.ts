/**
 * Builds topics and patterns from ids, so that an id can never act as a wildcard or a separator.
 */

/**
 * A template tag that turns each inserted value into exactly one literal segment. Use it both where
 * you grant or subscribe and where you publish, so that both sides spell the topic the same way.
 * @example
 * topic`user.${'a.b'}.#` // 'user.a%2Eb.#'
 * @throws {TypeError} If a value is neither a number nor a non-empty string.
 */
export function topic(texts: TemplateStringsArray, ...ids: readonly (string | number)[]): string {
  return texts.reduce((all, text, at) => all + topicSegment(ids[at - 1] as string) + text)
}

/**
 * Percent-encodes the characters `.`, `*`, `#` and `%`. `decodeURIComponent` reverses it. Use this
 * function in an ordinary template literal if a contract must infer the type of the topic.
 * @throws {TypeError} If the value is neither a number nor a non-empty string.
 */
export function topicSegment(id: string | number): string {
  // A missing id would put all affected users on one topic, such as `user.undefined`.
  if (!Number.isFinite(id) && (typeof id !== 'string' || id === ''))
    throw new TypeError(
      `an id in a topic must be a number or a non-empty string, got ${id === '' ? "''" : id}`,
    )
  return String(id).replace(
    /[.*#%]/g,
    (sign) => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`,
  )
}
