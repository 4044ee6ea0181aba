/**
 * Returns a join condition that makes the planner look each row up by the index of `column`.
 *
 * A drained queue looks empty to the planner. With `=`, it may then read the whole index instead,
 * and a connection would keep that plan through the next burst. For the same reason, statements say
 * `id = ANY (ARRAY(SELECT ...))` instead of `id IN (SELECT ...)`.
 */
export const lookedUp = (column: string, value: string): string =>
  `${column} = ANY (ARRAY[${value}])`
