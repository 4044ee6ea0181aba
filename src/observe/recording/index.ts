/**
 * Records routes, drivers, outgoing requests, topics and storage in the table of measurements.
 * Start reading at meters.ts.
 */

export { ConnectionMeters } from './connection-meters.ts'
export { measureDriver } from './drivers/driver-classes.ts'
export { productAt } from './drivers/server-products.ts'
export type { EdgeIssuers } from './edges/known-callers.ts'
export type { EdgeAnnouncement, EdgeQuestion, OwnEdges } from './edges/own-edges.ts'
export { ticketNameOf } from './edges/ticket.ts'
export type { FailureStreak, FailureStreaks } from './failure-streaks.ts'
export type { FunctionWindow } from './function-window.ts'
export type { Meters, MetersDeps } from './meters.ts'
export { TopicMeters } from './topic-meters.ts'
