/** Exports the traces of a node. Start reading at node-tracing.ts. */
export { createNodeTracing, type NodeTracing } from './node-tracing.ts'
export type { OtlpSnapshot } from './otlp.ts'
