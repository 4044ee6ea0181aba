/**
 * Who is subscribed to a topic, on all nodes. Start reading at node-presence.ts.
 */

export type { NodePresence } from './node-presence.ts'
