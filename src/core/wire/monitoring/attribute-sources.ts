/** The dashboard and the client both need this list, so this file imports nothing. */

/**
 * Where an attribute comes from. Those of the sources `application` and `code` are shown only to
 * readers who may see payloads. Others get a difference in them with the value `(withheld)`.
 * - `work`: `node`, `release`, `first_release` (on which a run began), `version`, `key`, `caller`
 *   and `program`.
 * - `count`: how often the work has made the step, call or request with this name.
 * - `size`: the characters of a result as JSON, where an empty result counts as 0. The name is that
 *   of a step, or is empty for the result of the work itself.
 * - `code`: `frame`, the top stack frame of an error in the application's code.
 * - `application`: what the application has added with `setAttribute`.
 */
export const ATTRIBUTE_SOURCES = ['work', 'count', 'size', 'code', 'application'] as const
export type AttributeSource = (typeof ATTRIBUTE_SOURCES)[number]
