/** An internal option of `consume`. Its function is called when the consumer has stopped. */
export const ON_STOPPED: unique symbol = Symbol('on stopped')
