const KEY = Symbol('checks own payload')

/**
 * An internal option of `consume`. The handler gets each payload as it is stored, and validates it
 * when it sees fit. Its result is still stripped.
 */
export const CHECKS_OWN_PAYLOAD: object = { [KEY]: true }

export function checksOwnPayload(options: object): boolean {
  return KEY in options
}
