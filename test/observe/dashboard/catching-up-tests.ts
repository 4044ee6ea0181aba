/**
 * Tests that the dashboard ends up with the present state of the fabric, however its reads and its
 * event stream are delayed, refused or interrupted.
 */
import type { Page, Route } from 'playwright-core'
import { expect, it } from 'vitest'
import type { NodeRow } from '../../../src/core/wire/index.ts'
import type { Looking } from './looking.ts'
import type { ModelServer } from './model-server.ts'

const NODES = /\/mgmt\/v1\/nodes\?as=columns/
const EVENTS = /\/mgmt\/v1\/events(?:\?|$)/

/** Changes the second node of the model, without an event. */
function change({ fabric }: ModelServer, values: Partial<NodeRow>): NodeRow {
  fabric.nodes[1] = { ...(fabric.nodes[1] as NodeRow), ...values }
  return fabric.nodes[1]
}

function shows(page: Page, text: string): Promise<void> {
  return page.getByRole('row', { name: 'alpha-02' }).getByText(text).first().waitFor()
}

/** Hides or shows the window. A headless browser has no tabs that could cover it. */
function setHidden(page: Page, isHidden: boolean): Promise<unknown> {
  return page.evaluate(`
    Object.defineProperty(document, 'hidden', { value: ${isHidden}, configurable: true })
    document.dispatchEvent(new Event('visibilitychange'))`)
}

export function testCatchingUp(at: Looking): void {
  /** Opens the list of nodes. If `url` is given, `handle` intercepts the requests for it. */
  async function open(url?: RegExp, handle?: (route: Route) => unknown) {
    const model = await at.model({ nodes: 5, isTroubled: false })
    const page = await at.window.open(model, 'settings')
    // Leave that page, so that `handle` gets none of its requests.
    await page.goto('about:blank')
    if (url !== undefined && handle !== undefined) await page.route(url, handle)
    await page.goto(`${model.url}nodes`)
    return { model, page }
  }

  /** Like `open`, but also waits until the dashboard receives events. */
  async function openLive() {
    const { model, page } = await open()
    await expect
      .poll(() => {
        // The model stays as it is, so only the event can bring this release.
        model.report('nodes', { nodes: [{ ...change(model, {}), release: 'live' }] })
        return page.getByRole('cell', { name: 'live', exact: true }).count()
      })
      .toBe(1)
    return { model, page }
  }

  it('shows what changed between its first read and the start of its stream', async () => {
    const held = Promise.withResolvers<Route>()
    const { model, page } = await open(EVENTS, held.resolve)
    await shows(page, 'alpha-02')
    change(model, { status: 'unavailable', reason: 'gone' })
    await (await held.promise).continue()
    await shows(page, 'gone since')
  })

  it('shows the metrics that changed while its window was hidden', async () => {
    const { model, page } = await openLive()
    await setHidden(page, true)
    const { node_id } = change(model, { messages_waiting: 777 })
    const columns = { node_id: [node_id], observed_at: [null], messages_waiting: [777] }
    model.report('numbers', { columns })
    await setHidden(page, false)
    await shows(page, '777')
  })

  it('does not replace an event with an older answer that arrives after it', async () => {
    const { model, page } = await openLive()
    const held = Promise.withResolvers<Route>()
    await page.route(NODES, held.resolve, { times: 1 })
    model.report('gap', { oldest_event_id: null })
    const route = await held.promise
    model.fabric.nodes[2] = { ...(model.fabric.nodes[2] as NodeRow), name: 'answered' }
    const response = await route.fetch()
    model.report('nodes', { nodes: [change(model, { status: 'unavailable', reason: 'gone' })] })
    await shows(page, 'gone since')
    await route.fulfill({ response })
    await page.getByRole('row', { name: 'answered' }).waitFor()
    expect(await page.getByRole('row', { name: 'alpha-02' }).innerText()).toContain('gone since')
  })

  it('shows the metrics that changed while its stream was broken', async () => {
    const { model, page } = await openLive()
    model.breakStreams()
    // A client that resumes gets this event again, but not the one with the later number.
    model.report('nodes', { nodes: [change(model, { release: 'late', messages_waiting: 777 })] })
    const { node_id } = change(model, { messages_waiting: 555 })
    const columns = { node_id: [node_id], observed_at: [null], messages_waiting: [555] }
    model.report('numbers', { columns })
    await shows(page, '555')
  })

  const REFUSED = { status: 429, json: { error: { code: 'rate_limited', message: 'try later' } } }
  it.each([
    { url: NODES, answer: REFUSED, words: 'Could not load the nodes: try later.' },
    {
      url: NODES,
      answer: { status: 502, body: '<h1>Bad Gateway</h1>' },
      words: 'Could not load the nodes: the node does not answer.',
    },
    { url: /\/mgmt\/v1\/whoami/, answer: REFUSED, words: 'Could not connect: try later.' },
  ])(
    'says what it could not load, shows the rest, and asks again (case %#)',
    async ({ answer, url, words }) => {
      let isRefusing = true
      const { page } = await open(url, (route) =>
        isRefusing ? route.fulfill(answer) : route.continue(),
      )
      const notice = page.getByText(words)
      await notice.waitFor()
      await page.getByRole('link', { name: 'Overview' }).click()
      await page.getByRole('heading', { name: /^Healthy since/ }).waitFor()
      isRefusing = false
      await shows(page, 'alpha-02')
      await notice.waitFor({ state: 'detached' })
    },
  )

  it('gives up its stream if the browser has no connection left for reads', async () => {
    const { model, page } = await openLive()
    await setHidden(page, true)
    // These stand for five other windows. A browser opens six connections to a host.
    await page.evaluate(`Promise.all([1, 2, 3, 4, 5].map((one) => new Promise((resolve) =>
      new EventSource('/mgmt/v1/events?window=' + one).addEventListener('hello', resolve))))`)
    change(model, { status: 'unavailable', reason: 'gone' })
    await setHidden(page, false)
    await shows(page, 'gone since')
  })

  it('polls the nodes while its stream brings nothing', async () => {
    const { model, page } = await openLive()
    model.breakStreams({ staysOpen: true })
    change(model, { status: 'unavailable', reason: 'gone' })
    await shows(page, 'gone since')
  })
}
