/** A simulated user who opens the dashboard and records every error that the browser reports. */
import type { Browser, BrowserContextOptions, Page } from 'playwright-core'

/** The timeout for steps that are slow on a busy machine. */
export const PATIENCE = { timeout: 60_000 }

export interface Visitor {
  readonly page: Page
  /** Script errors and violations of the content security policy. */
  readonly complaints: string[]
  leave(): Promise<void>
}

const SCREEN = { width: 1440, height: 900 }

export async function visit(
  browser: Browser,
  url: string,
  options: BrowserContextOptions = {},
): Promise<Visitor> {
  const visitor = await enter(browser, options)
  await visitor.page.goto(url)
  await visitor.page.locator('h1').waitFor()
  return visitor
}

/** Signs in on the Settings page. */
export async function signIn({ page }: Visitor, token: string): Promise<void> {
  await page.getByLabel('Token').fill(token)
  await page.getByRole('button', { name: 'Sign in' }).click()
  await page.getByRole('button', { name: 'Sign out' }).waitFor()
}

/** The limit for the compressed files that the overview needs. */
export const FIRST_LOAD_BYTES_MAX = 80_000

/** Returns the compressed size of the dashboard's own files that the page has downloaded. */
export function downloadedBytes(page: Page): Promise<number> {
  return page.evaluate<number>(
    `performance.getEntries().filter(({ name }) => name.includes('/ui/')).reduce((sum, { encodedBodySize = 0 }) => sum + encodedBodySize, 0)`,
  )
}

/** Opens an empty window with an empty cache. */
export async function enter(
  browser: Browser,
  options: BrowserContextOptions = {},
): Promise<Visitor> {
  const context = await browser.newContext({ viewport: SCREEN, colorScheme: 'light', ...options })
  const page = await context.newPage()
  page.setDefaultTimeout(PATIENCE.timeout)
  const complaints: string[] = []
  page.on('pageerror', (error) => complaints.push(error.message))
  // The browser also logs responses with status 401, 403 or 404 as errors. Those are expected.
  page.on(
    'console',
    (message) =>
      message.type() === 'error' &&
      !/status of 40[134]/.test(message.text()) &&
      complaints.push(message.text()),
  )
  page.on('dialog', (dialog) => {
    complaints.push(`a dialog: ${dialog.message()}`)
    void dialog.dismiss()
  })
  return { page, complaints, leave: () => context.close() }
}

/** The server of a dashboard: either a model or a real node. */
interface Served {
  /** The URL of the overview page. */
  readonly url: string
}

/** A browser window that many tests share, because opening one takes longer than most tests. */
export interface Window extends Visitor {
  /**
   * Loads the dashboard as if in a new window of the given width.
   * @param address The path relative to `/ui/`.
   */
  open(model: Served, address?: string, width?: number): Promise<Page>
  /** Navigates within the dashboard without a reload, as its links do. */
  follow(model: Served, address: string): Promise<void>
  /**
   * Shows an address. If the window already shows this model, it navigates without a reload,
   * because a reload takes longer than most tests.
   * @param title The heading of the page, which this method waits for.
   */
  show(model: Served, address: string, title: string | RegExp, width?: number): Promise<Page>
}

export async function openWindow(browser: Browser): Promise<Window> {
  const visitor = await enter(browser)
  const { complaints, page } = visitor
  const window: Window = {
    ...visitor,
    async open(model, address = '', width = SCREEN.width) {
      await page.unrouteAll()
      // Move the pointer away from whatever the previous test hovered over.
      await page.mouse.move(0, 0)
      await page.setViewportSize({ ...SCREEN, width })
      // Discard the errors that the previous page logs before it is replaced.
      page.once('framenavigated', () => complaints.splice(0))
      await page.goto(model.url + address)
      await page.locator('h1').waitFor()
      return page
    },
    async follow(model, address) {
      await page.evaluate(
        `history.pushState(null, '', ${JSON.stringify(new URL(model.url + address).pathname + new URL(model.url + address).search)}); dispatchEvent(new PopStateEvent('popstate'))`,
      )
    },
    async show(model, address, title, width = SCREEN.width) {
      if (page.url().startsWith(model.url)) {
        await page.mouse.move(0, 0)
        await page.setViewportSize({ ...SCREEN, width })
        await window.follow(model, address)
      } else await window.open(model, address, width)
      await page.getByRole('heading', { level: 1, name: title }).waitFor()
      return page
    },
  }
  return window
}

/**
 * Returns the controls, images and landmarks in the accessibility tree that have no accessible
 * name.
 */
export async function unnamed(page: Page): Promise<string[]> {
  const tree = await page.locator('body').ariaSnapshot()
  return tree
    .split('\n')
    .filter((line) =>
      /^\s*- (?:link|button|textbox|searchbox|combobox|checkbox|radio|img|dialog|navigation)(?!\w| ")/.test(
        line,
      ),
    )
}
