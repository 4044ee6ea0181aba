/** What the spans of OpenTelemetry's instrumentation of GraphQL say about one HTTP request. */
import type { SdkSpan } from '../spans/sdk-spans.ts'
import type { OperationNames } from './operation-names.ts'

const OPERATION_TYPES: readonly unknown[] = ['query', 'mutation', 'subscription']
const BATCH = '(batch)'

export interface ResolverFailure {
  readonly error: Error
  /** The type and the field, such as `Query.price`. */
  readonly field: string | undefined
}

export class GraphqlRequest {
  /** The first error of a resolver or of the operation. */
  failure: ResolverFailure | undefined = undefined
  /** It stays false if the instrumentation was told to ignore resolvers. */
  hasResolvers = false
  readonly #names: OperationNames
  readonly #startedMs: number
  /** An operation gets its attributes just after its start, so they are read at the next event. */
  #latest: SdkSpan | undefined
  #name: string | undefined

  constructor(names: OperationNames, startedMs: number) {
    this.#startedMs = startedMs
    this.#names = names
  }

  began(span: SdkSpan): void {
    this.#readLatest()
    if ('graphql.field.name' in span.attributes) this.hasResolvers = true
    else this.#latest = span
  }

  failed(error: Error, field: string | undefined): void {
    this.failure ??= { error, field }
  }

  /** The operation, such as `query Checkout`. It is undefined if none has been executed. */
  get name(): string | undefined {
    this.#readLatest()
    return this.#name
  }

  #readLatest(): void {
    const attributes = this.#latest?.attributes
    const type = attributes?.['graphql.operation.type']
    if (!OPERATION_TYPES.includes(type)) return
    this.#latest = undefined
    const name = attributes?.['graphql.operation.name']
    this.#name =
      this.#name === undefined ? this.#names.of(type as string, name, this.#startedMs) : BATCH
  }
}
