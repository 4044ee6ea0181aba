/** Describes a SQL statement as far as the node of its caller wants that. */
import type { Caller } from '../dependency-meters.ts'
import { QuerySummaries } from './query-summary.ts'
import type { SqlDialect } from './sql-tokens.ts'
import { StatementTexts } from './statement-text.ts'

export class QueryDetails {
  readonly #summaries: QuerySummaries
  readonly #texts: StatementTexts

  constructor(dialect: SqlDialect) {
    this.#summaries = new QuerySummaries(dialect)
    this.#texts = new StatementTexts(dialect)
  }

  summary(sql: unknown): string | undefined {
    return this.#summaries.of(sql)
  }

  text({ node, scope }: Caller, sql: unknown): string | undefined {
    return node.keepsStatements && scope !== undefined ? this.#texts.of(sql) : undefined
  }
}
