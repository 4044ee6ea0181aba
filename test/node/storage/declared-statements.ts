/** Lists the statements that the PostgreSQL storage declares. Import it before the storage. */
import { registerHooks } from 'node:module'
import { statement as real } from '../../../src/core/storage/postgres/statement.ts'

export const declared: { place: string; text: string; parameters: number }[] = []

/** @public The hook below gives it to the storage in place of the real function. */
export function statement(sql: string): unknown {
  const place = /postgres\/([\w/-]+\.ts:\d+)/.exec(String(new Error('here').stack))?.[1] ?? ''
  async function note(text: string, values: readonly unknown[] = []): Promise<never[]> {
    declared.push({ place, text, parameters: values.length })
    return []
  }
  void real(sql)(note, {})
  return real(sql)
}

registerHooks({
  resolve: (specifier, context, next) =>
    specifier.endsWith('/statement.ts') && context.parentURL?.includes('/storage/postgres/')
      ? { url: import.meta.url, shortCircuit: true }
      : next(specifier, context),
})
