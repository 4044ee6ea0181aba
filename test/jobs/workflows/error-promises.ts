/** Tests that an error keeps what a program decides by, on each way that it can take. */
import { describe, expect, it } from 'vitest'
import { type Node, RpcError, type RunContext } from '../../../src/index.ts'
import { define, sender, uniqueName, worker } from './flows.ts'

const ONCE = { steps: { retries: 0 } }
const FACTS = { name: 'CardError', code: 11000, status: 402, details: { card: [4, 2] } }

function decline(): never {
  throw Object.assign(new Error('declined'), FACTS)
}

/** Returns the members of the innermost cause. */
function factsOf(error: unknown): object {
  const { cause, code, details, name, status } = error as Record<string, unknown>
  return cause === undefined ? { name, code, status, details } : factsOf(cause)
}

async function failingQueue(): Promise<string> {
  const queue = uniqueName('payments')
  await worker.declareQueue(queue, { maxRetries: 0 })
  worker.consume(queue, decline, { onError() {} })
  return queue
}

export function errorPromises(nodes: () => readonly [Node, Node]): void {
  describe('the name, code, status and details of an error', () => {
    it('reach a workflow from each kind of step, also in a replay', async () => {
      const [near, far, passing, chosen] = ['near', 'far', 'passing', 'chosen'].map(uniqueName)
      const [first, second] = nodes()
      first.register(`${far}`, decline)
      second.register(`${near}`, decline)
      second.register(`${passing}`, () => second.call(`${far}`))
      second.register(`${chosen}`, () => {
        throw new RpcError({ code: 4001, message: 'declined', details: FACTS.details })
      })
      const queue = await failingQueue()
      let { name: child } = await define((run) => run.step('pay', decline), ONCE)
      for (let depth = 0; depth < 3; depth++) {
        const inner = child
        child = (await define((run) => run.child('pay', inner, null), ONCE)).name
      }
      const ways = (run: RunContext) => [
        run.step('step', decline),
        run.job('job', queue, null),
        run.child('child', child, null),
        ...[near, far, passing, chosen].map((fun) => run.call(`${fun}`, `${fun}`)),
      ]
      const { start } = await define(async (run) => {
        const found = await Promise.all(ways(run).map((step) => step.catch(factsOf)))
        await run.sleep('replay', 300)
        return found
      }, ONCE)
      expect(await (await start()).result()).toEqual([
        ...Array(6).fill(FACTS),
        { name: 'RpcError', code: 'rpc_4001', details: FACTS.details },
      ])
    })

    it('reach the result of a job, its dependants, and the hook of a workflow', async () => {
      const job = await sender.submit(await failingQueue(), null)
      const queue = uniqueName('reports')
      await worker.declareQueue(queue)
      worker.consume(queue, async (message) => factsOf((await message.dependencies())[0]))
      const report = await sender.submit(queue, null, { after: [job], onDependencyFailure: 'run' })
      const hooked = Promise.withResolvers<object>()
      const { start } = await define((run) => run.step('pay', decline), {
        ...ONCE,
        onFailed: ({ error }) => hooked.resolve(factsOf(error)),
      })
      const results = [job, await start()].map((one) => one.result().catch(factsOf))
      expect(await Promise.all([...results, report.result(), hooked.promise])).toEqual(
        Array(4).fill(FACTS),
      )
    })
  })
}
