/**
 * Replicas that find and trust each other through a shared database. Start reading at replicas.ts.
 */

export { replicasSystem } from './system.ts'
