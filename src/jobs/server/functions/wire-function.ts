import type { SystemFunction } from '../../../cluster/contract/index.ts'
import { type Call, declareFunction } from '../../../core/rpc/index.ts'
import { RawJson } from '../../../core/wire/index.ts'
import { QUEUE_OPERATIONS, type QueueOperation } from '../../wire/index.ts'
import { andThen } from '../front/and-then.ts'
import type { JobService } from '../service/job-service.ts'
import { inputReader, type Operation } from '../service/operation.ts'

/**
 * Adapts an operation to the function that a node registers for its clients and for other nodes.
 * @param service It is left out for the function that a node offers while its queues are off.
 */
export function wireFunction(operation: Operation, service?: JobService): SystemFunction {
  const { encode, isAboutQueue: _, name, run, ...options } = operation
  const { input: params, output, summary }: QueueOperation = QUEUE_OPERATIONS[name]
  const inputOf = inputReader(name)
  const invoke = (call: Call, ...values: unknown[]) => {
    const input = inputOf(values)
    const answer = service ? service.run(operation, input, call) : run(input, call)
    if (encode === undefined) return answer
    return andThen(answer, (value) => (value instanceof RawJson ? value : encode(value)))
  }
  return declareFunction(name, summary, output.type, params, invoke, options)
}
