/**
 * Matches one wildcard pattern against one topic. It is used for queue subscriptions, queue-name
 * patterns, cache namespaces and routing policies. To match many patterns at once, and for pub/sub,
 * use {@link TopicTrie}.
 *
 * Segments are separated by `.`. A `*` matches exactly one segment, and a `#` matches zero or more.
 * There are two differences from the trie. An empty pattern never matches. And if neither the
 * pattern nor the topic contains a dot, both `*` and `#` match any sequence of characters, so that
 * `ord*` matches `orders`.
 */

/**
 * Returns whether `pattern` matches `topic`. It takes O(pattern * topic) time in the worst case and
 * linear time in practice, and allocates two arrays.
 */
export function matchesTopicGlob(pattern: string, topic: string): boolean {
  if (pattern === '') return false
  if (pattern === topic) return true
  if (!pattern.includes('.') && !topic.includes('.')) return matchesRuns(pattern, topic)
  const want = pattern.split('.')
  const have = topic === '' ? [] : topic.split('.')
  return matchWithRuns(
    want.length,
    have.length,
    (i) => want[i] === '#',
    (i, j) => want[i] === '*' || want[i] === have[j],
  )
}

/** Returns whether `text` matches `pattern`, where `*` and `#` match any sequence of characters. */
export function matchesRuns(pattern: string, text: string): boolean {
  return matchWithRuns(
    pattern.length,
    text.length,
    isRunCharacter(pattern),
    sameCharacter(pattern, text),
  )
}

const isRunCharacter =
  (pattern: string) =>
  (i: number): boolean =>
    pattern[i] === '*' || pattern[i] === '#'

const sameCharacter =
  (pattern: string, topic: string) =>
  (i: number, j: number): boolean =>
    pattern[i] === topic[j]

/**
 * Greedy wildcard matching. On a mismatch, only the most recent wildcard needs to consume more,
 * because extending an earlier one could achieve nothing that the later one cannot. `isRun(i)`
 * returns whether pattern element i matches any number of elements. `same(i, j)` returns whether it
 * matches topic element j.
 */
function matchWithRuns(
  patternLength: number,
  topicLength: number,
  isRun: (i: number) => boolean,
  same: (i: number, j: number) => boolean,
): boolean {
  let i = 0
  let j = 0
  let runAt = -1
  let runEnd = 0
  while (j < topicLength) {
    if (i < patternLength && isRun(i)) {
      runAt = i++
      runEnd = j
    } else if (i < patternLength && same(i, j)) {
      i++
      j++
    } else if (runAt >= 0) {
      i = runAt + 1
      j = ++runEnd
    } else {
      return false
    }
  }
  while (i < patternLength && isRun(i)) i++
  return i === patternLength
}

export type PatternVerdict =
  { readonly ok: true } | { readonly ok: false; readonly message: string }

const ALLOWED = /^[a-zA-Z0-9._*#-]+$/

/**
 * Checks the syntax of a pattern that an operator registers for routing. Publishing and subscribing
 * accept any string and never call this function. A pattern without a dot may have wildcards inside
 * the word (see {@link matchesTopicGlob}).
 */
export function validatePattern(pattern: string): PatternVerdict {
  const message = patternFault(pattern)
  return message === undefined ? { ok: true } : { ok: false, message }
}

function patternFault(pattern: string): string | undefined {
  if (pattern === '') return 'Topic pattern cannot be empty'
  if (!ALLOWED.test(pattern)) return 'Topic pattern contains invalid characters'
  if (pattern.includes('##') || pattern.includes('**'))
    return 'Invalid wildcard usage (double wildcards not allowed)'
  if (!pattern.includes('.')) return undefined
  for (const segment of pattern.split('.')) {
    if (segment !== '#' && segment.includes('#')) return '# wildcard must be its own segment'
    if (segment !== '*' && segment.includes('*')) return '* wildcard must be its own segment'
  }
  return undefined
}
