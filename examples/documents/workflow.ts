/** What happens to a document. Any replica can continue a run that another one has begun. */
import type { TypedNode } from '../../src/index.ts'
import type { contract } from './contract.ts'
import { countPages, mergePages, readPage, sendMail } from './services.ts'

const APPROVAL_MS = 1000 * Number(process.env.APPROVAL_SECONDS ?? 86_400)

export async function processDocuments(node: TypedNode<typeof contract>): Promise<void> {
  // With a limit per key, users take turns, so a long document does not delay the documents of
  // others.
  await node.declareQueue('pages', { maxSizePerKey: 5_000, retryBackoffSeconds: 1 })
  node.consume('pages', ({ payload }) => readPage(payload.file, payload.page), { concurrency: 2 })

  node.workflow('document', async (run, { file, name, owner }) => {
    const pages = await run.step('extract', () => countPages(file))

    let done = 0
    run.reportProgress({ stage: 'reading', done, pages })
    const texts = await Promise.all(
      Array.from({ length: pages }, async (_, page) => {
        const text = await run.job(`page-${page}`, 'pages', { file, page }, { fairKey: owner })
        run.reportProgress({ stage: 'reading', done: ++done, pages })
        return text
      }),
    )
    const { merged, words } = await run.step('merge', () => mergePages(file, texts))

    run.reportProgress({ stage: 'approval', words })
    const isApproved = await run.waitFor('approval', { timeoutMs: APPROVAL_MS })
    if (isApproved === undefined) return 'expired'
    if (!isApproved) return 'rejected'

    run.reportProgress({ stage: 'mailing' })
    await run.step('mail', ({ idempotencyKey }) =>
      sendMail({ to: owner, subject: name, file: merged, idempotencyKey }),
    )
    return 'mailed'
  })
}
