/** A queue that the nodes of a cluster serve together, in PostgreSQL. */
import { QueueFront } from '../../front/queue-front.ts'
import { type QueueInit, QueueState } from '../../front/queue-state.ts'
import { PostgresEngine, type PostgresEngineInit } from './postgres-engine.ts'

export class PostgresQueue extends QueueFront<PostgresEngine> {
  /** The queue's number in the database. */
  readonly number: number
  /** Unlike the number, it is unique across databases. */
  readonly id: string
  /** `PostgresCatalog` polls the database for all queues, and tells each engine what it finds. */
  readonly engine: PostgresEngine

  constructor(init: QueueInit & PostgresEngineInit) {
    const state = new QueueState(init)
    const engine = new PostgresEngine(state, init)
    super(state, engine)
    this.number = init.number
    this.id = init.id
    this.engine = engine
  }
}
