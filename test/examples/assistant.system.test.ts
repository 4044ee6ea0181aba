/** Runs examples/assistant with its start.sh, and uses it in a browser. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Browser } from 'playwright-core'
import { describe, expect, it, onTestFinished } from 'vitest'
import { createPostgresServer, isPostgresNeeded } from '../node/storage/postgres-server.ts'
import { skipBrowser, startChromium } from '../support/chromium.ts'
import { serve } from '../support/http-server.ts'
import { type ModelCall, startPacedModel } from '../support/paced-model.ts'
import { TcpProxy } from '../support/tcp-proxy.ts'
import { connectAs, startReplicas } from './start-replicas.ts'

const PATIENCE = { timeout: 120_000 }
const OFFLINE_MS = 30_000
const eventually = <T>(read: () => T) => expect.poll(read, PATIENCE)

async function logIn(browser: Browser, url: string, user: string) {
  const page = await browser.newPage()
  page.setDefaultTimeout(PATIENCE.timeout)
  const press = (name: string) => page.getByRole('button', { name }).click()
  await page.goto(url)
  await page.getByLabel('Your address').fill(user)
  await press('Log in')
  const turn = page.getByRole('article').last()
  return {
    page,
    press,
    answer: () => turn.locator('p').textContent(),
    footer: () => turn.locator('footer').textContent(),
    async ask(question: string) {
      await page.getByLabel('Question').fill(question)
      await press('Send')
      await turn.getByRole('heading', { name: question }).waitFor()
      await eventually(() => page.getByLabel('Question').inputValue()).toBe('')
    },
  }
}

describe.skipIf(skipBrowser)('the assistant example', () => {
  it('uses its tools, limits a tenant, and cleans up after Stop or a new question', async () => {
    const { files, url } = await startReplicas('assistant', {})
    await using browser = await startChromium()
    const ada = await logIn(browser, url, 'ada@acme')
    await ada.ask('track 7, research shipping and refund 8')
    await ada.press('Approve')
    await eventually(ada.answer).toMatch(
      /that\.\n\[Refund for order 8 paid\]\nOrder 7 arrives tomorrow\. Our handbook .* Order 8 is refunded\.$/,
    )

    for (const order of ['9', '10']) {
      await ada.ask(`refund ${order}`)
      await eventually(ada.footer).toContain(`Refund order ${order}?`)
      expect(files('holds')).toEqual([order])
    }

    await using bob = await connectAs(url, 'bob@acme')
    await bob.call('chat.ask', 'refund 11')
    const third = await logIn(browser, url, 'cy@acme')
    await third.ask('track 12')
    await using stranger = await connectAs(url, 'dan@zeta')
    await stranger.call('chat.ask', 'track 13')
    await eventually(() => stranger.call('chat.turns')).toMatchObject([
      { answer: expect.any(String) },
    ])
    expect(await third.answer()).toBe('')

    const [{ runId }] = (await bob.call('chat.turns')) as [{ runId: string }]
    await expect(stranger.call('chat.stop', runId)).rejects.toThrow(/no such answer/)
    const output = stranger.job('workflow.answer', runId).output()[Symbol.asyncIterator]()
    await expect(output.next()).rejects.toMatchObject({ name: 'JobNotFoundError' })

    await ada.press('Stop')
    await eventually(ada.footer).toBe('cancelled')
    await eventually(third.answer).toContain('Order 12 arrives tomorrow.')
    await eventually(() => files('holds')).toEqual(['11'])

    await bob.call('chat.decide', runId, { step: 'an-expired-refund', isApproved: true })
    await bob.call('chat.decide', runId, { step: 'refund-0-0', isApproved: false })
    await eventually(() => files('holds')).toEqual([])
    expect.soft(files('refunds')).toEqual(['8'])

    await using again = await connectAs(url, 'ada@acme')
    await eventually(() => again.call('chat.turns')).toMatchObject([
      {},
      { answer: expect.stringContaining('Let me see'), isStopped: true },
      { answer: await ada.answer(), isStopped: true },
    ])
  })

  it('ignores a double click, mentions a payment after Stop, and hides internal errors', async () => {
    const { files, url } = await startReplicas('assistant', {})
    await using browser = await startChromium()
    const { answer, ask, footer, page, press } = await logIn(browser, url, 'ada@acme')
    // The second click lands at the moment at which the next refund appears.
    await page.evaluate(`new MutationObserver((_, observer) => {
      if (!document.body.textContent.includes('Refund order 2?')) return
      observer.disconnect()
      document.querySelector('footer button').click()
    }).observe(document.body, { subtree: true, childList: true, characterData: true })`)
    await ask('refund 1, refund 2, refund 3, refund 4')
    await press('Approve')
    await eventually(footer).toMatch(/order [23]/)
    await press('Reject')
    await eventually(footer).not.toContain('order 2')
    await press('Stop')
    await eventually(footer).toBe('cancelled')
    expect.soft(files('refunds')).toEqual(['1'])
    await page.reload()
    await eventually(footer).toBe('cancelled')
    expect.soft(await answer()).toContain('[Refund for order 1 paid]')

    const alerts: string[] = []
    page.on('dialog', (dialog) => dialog.dismiss().then(() => alerts.push(dialog.message())))
    await page.getByLabel('Question').fill('x'.repeat(2_001))
    await press('Send')
    await eventually(() => alerts.length).toBe(1)
    expect(alerts).toEqual(['That did not work. Please try again.'])
  })

  it('saves an answer that has failed', async () => {
    const { url: modelUrl } = await serve(({ socket }) => socket.destroy())
    const { url } = await startReplicas('assistant', {
      MODEL_URL: modelUrl,
      NODE_OPTIONS: `--import=${new URL('remote-model.ts', import.meta.url)}`,
    })
    await using ada = await connectAs(url, 'ada@acme')
    await ada.call('chat.ask', 'track 7')
    await eventually(() => ada.call('chat.turns')).toMatchObject([{ answer: '', hasFailed: true }])
  })

  it.runIf(isPostgresNeeded)(
    'shows 5,000 tokens exactly after a reload, 30 s offline, a rolling deploy and kill -9',
    async () => {
      const database = await createPostgresServer()
      onTestFinished(() => database.dispose())
      await database.start()
      const { calls, url: modelUrl } = await startPacedModel()
      const { pids, supervisor, url } = await startReplicas('assistant', {
        DATABASE_URL: database.url,
        MODEL_URL: modelUrl,
        NODE_OPTIONS: `--import=${new URL('remote-model.ts', import.meta.url)}`,
      })
      await using network = await TcpProxy.start(url)
      await using browser = await startChromium()
      const { answer, ask, footer, page, press } = await logIn(browser, network.url, 'ada@acme')
      const call = () => calls.at(-1) as ModelCall
      const writer = () => Number(call().path.slice(1))
      async function showsUpTo(count: number): Promise<void> {
        call().writeUpTo(count)
        await eventually(answer).toBe(call().text)
        expect(await footer()).toContain('Stop')
      }

      await ask('Tell me everything')
      await eventually(() => calls.length).toBe(1)
      await showsUpTo(1_100)
      call().writeUpTo(1_300)
      await page.reload()
      await showsUpTo(1_500)

      const shown = call().text
      await page.context().setOffline(true)
      network.cut()
      await page.getByText('is disconnected').waitFor()
      call().writeUpTo(2_700)
      // This is the length of the outage. No verdict depends on it.
      await sleep(OFFLINE_MS)
      expect(await answer()).toBe(shown)
      network.restore()
      await page.context().setOffline(false)
      await showsUpTo(3_000)
      expect(calls).toHaveLength(1)

      const old = pids()
      supervisor.kill('SIGHUP')
      // The model goes on writing but does not finish, so each stopping writer gives up after 30 s.
      let written = 3_000
      const writeAndCountReplicas = () => {
        call().writeUpTo(Math.min(++written, 3_900))
        return pids().length
      }
      await expect.poll(writeAndCountReplicas, { interval: 200, timeout: 400_000 }).toBe(6)
      for (const pid of old) expect(() => process.kill(pid, 0)).toThrow(/ESRCH/)
      await eventually(() => old.includes(writer())).toBe(false)
      await showsUpTo(4_000)

      const killed = writer()
      expect(pids()).toContain(killed)
      call().writeUpTo(4_200)
      process.kill(killed, 'SIGKILL')
      await eventually(writer).not.toBe(killed)
      await showsUpTo(5_000)
      call().response.end()
      await eventually(footer).toBe('')
      expect(await answer()).toBe(call().text)

      const count = calls.length
      await ask('And again')
      await eventually(() => calls.length).toBe(count + 1)
      await showsUpTo(10)
      await press('Stop')
      await eventually(() => call().response.closed).toBe(true)
      await eventually(footer).toBe('cancelled')
      expect(await answer()).toBe(call().text)
    },
    600_000,
  )
})
