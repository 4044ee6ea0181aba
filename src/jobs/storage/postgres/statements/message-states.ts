/**
 * The states of a row in `mpreg.message`, as SQL conditions. They follow from which of `due`,
 * `consumers` and `died` are set.
 *
 * While subscribers of the node `owner` have a message, `consumers` is an empty array. A message
 * with `deliveries_max = 0` belongs to a cancelled job whose handler still runs. It only holds its
 * order key, and is deleted when that delivery ends.
 */

export const READY = 'due IS NULL AND died IS NULL'
export const DELAYED = 'due IS NOT NULL AND consumers IS NULL'
export const IN_FLIGHT = 'due IS NOT NULL AND consumers IS NOT NULL'
export const DEAD = 'died IS NOT NULL'
