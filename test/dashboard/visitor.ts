/** Somebody who looks at the dashboard, and notices whatever the browser complains about. */
import type { Browser, BrowserContextOptions, Page } from 'playwright-core'

/** For what a busy machine takes long to do. */
export const PATIENCE = { timeout: 60_000 }

export interface Visitor {
  readonly page: Page
  /** Errors of scripts, and what the content policy refused. */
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

/** On the page Settings. */
export async function signIn({ page }: Visitor, token: string): Promise<void> {
  await page.getByLabel('Token').fill(token)
  await page.getByRole('button', { name: 'Sign in' }).click()
  await page.getByRole('button', { name: 'Sign out' }).waitFor()
}

async function enter(browser: Browser, options: BrowserContextOptions = {}): Promise<Visitor> {
  const context = await browser.newContext({ viewport: SCREEN, colorScheme: 'light', ...options })
  const page = await context.newPage()
  page.setDefaultTimeout(PATIENCE.timeout)
  const complaints: string[] = []
  page.on('pageerror', (error) => complaints.push(error.message))
  // An answer that says "no such thing" is logged as an error too.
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

/** What serves a dashboard: a model, or a node. */
interface Served {
  /** Of the overview. */
  readonly url: string
}

/** One window for many tests: to open it takes longer than most of what they look at. */
export interface Window extends Visitor {
  /**
   * As in a new window of that width.
   * @param address below `/ui/`
   */
  open(model: Served, address?: string, width?: number): Promise<Page>
  /** Goes on within the page, as links do. */
  follow(model: Served, address: string): Promise<void>
  /**
   * Goes on within the page if it shows this model: to load it anew takes longer than most tests.
   * @param title of the page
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
      // Away from what the last test pointed at.
      await page.mouse.move(0, 0)
      await page.setViewportSize({ ...SCREEN, width })
      // The page before may complain until it is replaced.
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

/** Of the accessibility tree: what can be used or seen, and has no name. */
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
