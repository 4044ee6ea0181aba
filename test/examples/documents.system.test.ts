/** Runs examples/documents with its start.sh, on free ports, and uses it in a browser. */
import type { Browser } from 'playwright-core'
import { describe, expect, it, onTestFinished } from 'vitest'
import { createPostgresServer, isPostgresNeeded } from '../node/storage/postgres-server.ts'
import { skipBrowser, startChromium } from '../support/chromium.ts'
import { connectAs, startReplicas } from './start-replicas.ts'

const PATIENCE = { timeout: 120_000 }
/** The example cuts this text into 18 pages. Its words are numbered, so their order shows. */
const TEXT = Array.from({ length: 4_000 }, (_, at) => `word${at}`).join(' ')

async function startService(env: Record<string, string>) {
  const { files, pids, url } = await startReplicas('documents', env)
  return { url, pids: pids(), mails: () => files('outbox') }
}

async function logIn(browser: Browser, url: string, user: string) {
  const page = await browser.newPage()
  page.setDefaultTimeout(PATIENCE.timeout)
  const heard: string[] = []
  page.on('websocket', (socket) =>
    socket.on('framereceived', ({ payload }) => heard.push(String(payload))),
  )
  await page.goto(url)
  await page.getByLabel('Your name').fill(user)
  await page.getByRole('button', { name: 'Log in' }).click()
  await page.getByText(`${user} is connected`).waitFor()
  const row = (name: string) => page.getByRole('listitem').filter({ hasText: name })
  return {
    page,
    heard,
    row,
    shows: (name: string) => expect.poll(() => row(name).allTextContents().then(String), PATIENCE),
    upload: (name: string, text: string) =>
      page
        .getByLabel('Upload')
        .setInputFiles({ name, mimeType: 'text/plain', buffer: Buffer.from(text) }),
  }
}

async function mailsDocumentThroughKill(env: Record<string, string>): Promise<void> {
  const { mails, pids, url } = await startService(env)
  await using browser = await startChromium()
  const ada = await logIn(browser, url, 'ada')
  const bob = await logIn(browser, url, 'bob')

  await ada.upload('report.txt', TEXT)
  await ada.shows('report.txt').toMatch(/ [1-9]\d? of 18 pages/)
  process.kill(pids[0] as number, 'SIGKILL')
  await ada.shows('report.txt').toContain('4000 words')
  await ada.page.reload()
  await ada.shows('report.txt').toContain('4000 words')

  await using asAda = await connectAs(url, 'ada')
  await using asBob = await connectAs(url, 'bob')
  const [{ runId }] = (await asAda.call('documents.list')) as [{ runId: string }]
  expect(await asBob.job('workflow.document', runId).status()).toMatchObject({ state: 'unknown' })
  await expect(asBob.call('documents.decide', runId, true)).rejects.toThrow(/no such document/)
  expect(mails()).toEqual([])

  await ada.row('report.txt').getByRole('button', { name: 'Approve' }).click()
  await ada.shows('report.txt').toBe('report.txt mailed')
  expect(mails()).toEqual([`To: ada\nSubject: report.txt\n\n${TEXT}`])

  await bob.upload('note.txt', 'not for the post')
  await bob.row('note.txt').getByRole('button', { name: 'Reject' }).click()
  await bob.shows('.txt').toBe('note.txt rejected')
  expect(ada.heard.join()).toMatch(/report\.txt/)
  expect(bob.heard.join()).not.toMatch(/report\.txt|\bada\b|"pages":18|mailed/)
  expect(mails()).toHaveLength(1)
}

describe.skipIf(skipBrowser)('the documents example', () => {
  it('mails a document on SQLite although a replica is killed, and tells no other user', () =>
    mailsDocumentThroughKill({}))

  it.runIf(isPostgresNeeded)('does the same on PostgreSQL', async () => {
    const server = await createPostgresServer()
    onTestFinished(() => server.dispose())
    await server.start()
    await mailsDocumentThroughKill({ DATABASE_URL: server.url })
  })

  it('lets a document expire if no one approves it', async () => {
    const { mails, url } = await startService({ APPROVAL_SECONDS: '1', PAGE_MS: '0' })
    await using browser = await startChromium()
    const ada = await logIn(browser, url, 'ada')

    await ada.upload('note.txt', 'a short note')

    await ada.shows('note.txt').toBe('note.txt expired')
    expect(mails()).toEqual([])
  })
})
