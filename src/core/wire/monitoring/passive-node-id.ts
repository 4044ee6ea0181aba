/**
 * The id of every passive node, which a command starts in order to read a database. Its port ends
 * with that command, so no answer may name the port.
 */
export const PASSIVE_NODE_ID = 'ws://database'
