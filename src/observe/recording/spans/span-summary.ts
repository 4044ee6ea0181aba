/**
 * Says what a span of the application has done. This is the list of the attributes that may be
 * read: each names code or a schema. The name of a span and all other attributes may hold values.
 */
import { foldIds, withoutRandomTokens } from '../../../core/base/index.ts'
import type { SdkSpan } from './sdk-spans.ts'

/** The first row whose first attribute is set applies. Its second attribute is optional. */
const ALLOWED: readonly (readonly [first: string, separator?: string, second?: string])[] = [
  ['graphql.parent.name', '.', 'graphql.field.name'],
  ['graphql.field.name'],
  ['db.operation.name', ' ', 'db.collection.name'],
  ['db.operation', ' ', 'db.mongodb.collection'],
  ['rpc.service', '/', 'rpc.method'],
  ['rpc.method'],
  ['messaging.operation.name'],
  ['gen_ai.operation.name'],
  ['nestjs.controller', '.', 'nestjs.callback'],
  ['code.function.name'],
  ['code.function'],
]
/** It allows neither spaces nor the signs of addresses and queries. */
const IDENTIFIER = /^[A-Za-z_$][\w$./-]{0,79}$/
const PACKAGE = /^(?:@[\w.-]{1,40}\/)?[\w.-]{1,60}$/
const INSTRUMENTATION = /^@opentelemetry\/instrumentation-/

export function spanSummary({ attributes }: SdkSpan): string | undefined {
  for (const [first, separator, second = ''] of ALLOWED) {
    const head = identifierIn(attributes[first])
    if (head === undefined) continue
    const tail = identifierIn(attributes[second])
    return tail === undefined ? head : `${head}${separator}${tail}`
  }
  return undefined
}

/** Returns a short name for a tracer, such as `graphql`, unless it does not look like a package. */
export function tracerLabel(tracer: string): string {
  return PACKAGE.test(tracer) ? foldIds(tracer.replace(INSTRUMENTATION, '')) : 'the application'
}

function identifierIn(value: unknown): string | undefined {
  if (typeof value !== 'string' || !IDENTIFIER.test(value)) return undefined
  return foldIds(withoutRandomTokens(value, '*'))
}
