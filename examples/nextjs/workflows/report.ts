import type { TypedNode } from 'mpreg'
import type { contract } from './contract'

export function defineReport(node: TypedNode<typeof contract>) {
  // After a wait or a crash, this function runs again from the top, and each finished step returns
  // its stored result. So put every effect into a step, and give each step its own name.
  node.workflow('report', async (run, { pages }) => {
    let words = 0
    for (let page = 1; page <= pages; page++) {
      run.reportProgress({ done: page - 1, total: pages })
      words += await run.step(`write-${page}`, () => page * 100)
      await run.sleep(`pause-${page}`, 1000)
    }
    return `The report has ${words} words.`
  })

  // The option `user` lets the caller follow the run, and no other user.
  node.register(
    'report.start',
    async ({ caller }, input) => {
      const run = await node.workflows.start('report', input, { user: caller.user?.id })
      return run.id
    },
    { withCall: true },
  )
}
