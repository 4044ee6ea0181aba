/** Prints the signals that a run gets from plain races, whose losers must give way to new waits. */
import { createTestFabric } from 'mpreg/testing'

const FORMS = [(wait) => wait, (wait) => wait.then((value) => value), async (wait) => await wait]
const SIGNALS = ['no', 'no', 'yes', 'no']

const fabric = await createTestFabric({ nodes: 1, seed: 1 })
fabric.node(0).workflow('rounds', async (run, form) => {
  const seen = []
  for (const round of SIGNALS.keys()) {
    const waits = ['yes', 'no'].map((name) => run.waitFor(name, { step: name + round }))
    seen.push(await Promise.race(waits.map(FORMS[form])))
  }
  return seen.join(' ')
})
for (const form of FORMS.keys()) {
  const run = await fabric.settle(fabric.node(0).workflows.start('rounds', form))
  for (const name of SIGNALS) {
    await fabric.advance(1_000)
    await fabric.settle(run.signal(name, name))
  }
  console.log(await fabric.settle(run.result()))
}
await fabric.close()
