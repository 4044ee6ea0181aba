/** What the spans of OpenTelemetry's instrumentation of GraphQL say about one HTTP request. */
import type { SdkSpan } from '../spans/sdk-spans.ts'
import type { OperationNames } from './operation-names.ts'

const OPERATION_TYPES: readonly unknown[] = ['query', 'mutation', 'subscription']
const BATCH = '(batch)'
const FAILURES_MAX = 10

export interface ResolverFailure {
  readonly error: Error
  /** The type and the field, such as `Query.price`. */
  readonly field: string | undefined
  /** Its place in the answer, such as `orders.0.price`. Clients choose it, so it is never shown. */
  readonly path: unknown
}

export class GraphqlRequest {
  /** The first error of each class in each field, and that of the operation. */
  readonly failures: ResolverFailure[] = []
  /** It stays false if the instrumentation was told to ignore resolvers. */
  hasResolvers = false
  readonly #names: OperationNames
  readonly #startedMs: number
  /** An operation gets its attributes just after its start, so they are read at the next event. */
  #latest: SdkSpan | undefined
  #first: { readonly name: string; readonly parentId: string | undefined } | undefined
  /** The operations of a batch are beside the first, and those of a resolver are below it. */
  #others: 'none' | 'below' | 'beside' = 'none'

  constructor(names: OperationNames, startedMs: number) {
    this.#startedMs = startedMs
    this.#names = names
  }

  began(span: SdkSpan): void {
    this.#readLatest()
    if ('graphql.field.name' in span.attributes) this.hasResolvers = true
    else this.#latest = span
  }

  failed(failure: ResolverFailure): void {
    const isAlike = ({ error, field }: ResolverFailure) =>
      field === failure.field && error.name === failure.error.name
    if (this.failures.length < FAILURES_MAX && !this.failures.some(isAlike))
      this.failures.push(failure)
  }

  /**
   * Without a context manager, no operation has a parent. Then only the answer tells a batch.
   * @param head The first characters of the answer.
   */
  answering(head: string): void {
    this.#readLatest()
    if (this.#others === 'none') return
    if (head.startsWith('{')) this.#others = 'below'
    else if (head.startsWith('[')) this.#others = 'beside'
  }

  /** The operation, such as `query Checkout`. It is undefined if none has been executed. */
  get name(): string | undefined {
    this.#readLatest()
    return this.#others === 'beside' ? BATCH : this.#first?.name
  }

  #readLatest(): void {
    const span = this.#latest
    const type = span?.attributes['graphql.operation.type']
    if (span === undefined || !OPERATION_TYPES.includes(type)) return
    this.#latest = undefined
    const parentId = span.parentSpanContext?.spanId ?? span.parentSpanId
    if (this.#first === undefined) {
      const given = span.attributes['graphql.operation.name']
      this.#first = { name: this.#names.of(type as string, given, this.#startedMs), parentId }
    } else if (this.#others !== 'beside')
      this.#others = parentId === this.#first.parentId ? 'beside' : 'below'
  }
}
