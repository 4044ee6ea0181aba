/** Uses the simulator and the ledger's thread. */
import { createChain, openLedger } from 'mpreg/ledger'
import { createTestFabric } from 'mpreg/testing'

const fabric = await createTestFabric({ nodes: 2, seed: 1 })
const node = fabric.node(0)
node.workflow(
  'trial',
  async (run) => (await run.waitFor('paid', { timeoutMs: 9_000 })) ?? 'expired',
)
const run = await fabric.settle(node.workflows.start('trial', null))
const outcome = await fabric.settle(run.result())
await fabric.close()
const ledger = await openLedger('ledger.sqlite', createChain())
await ledger.append('oak', [])
await ledger.close()
console.log(outcome, ledger.chain.height)
