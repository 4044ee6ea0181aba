/**
 * The fixture shared by all dashboard tests: a browser with one window, and model fabrics to
 * display in it.
 */
import type { Browser } from 'playwright-core'
import { afterAll, afterEach, beforeAll } from 'vitest'
import type { Problem } from '../../../src/core/wire/index.ts'
import { pageFolder } from '../../../src/node/management/common/page-folder.ts'
import { startChromium } from '../../support/chromium.ts'
import { type ModelServer, type ServerOptions, startModel } from './model-server.ts'
import { openWindow, type Window } from './visitor.ts'

export interface Looking {
  readonly browser: Browser
  readonly window: Window
  /** A shared model of 300 nodes, for tests that do not modify it. */
  readonly large: ModelServer
  /** Starts a model for a single test. */
  model(options: ServerOptions, change?: (model: ModelServer) => void): Promise<ModelServer>
}

/**
 * Creates the fixture. Call it inside `describe`. The members of the result are available once the
 * tests run.
 */
export function looking(): Looking {
  const models = new Set<ModelServer>()
  let browser: Browser
  let folder: string
  let large: ModelServer
  let window: Window
  beforeAll(async () => {
    const [built, started] = await Promise.all([pageFolder(), startChromium()])
    browser = started
    folder = built as string
    large = await startModel(folder, { nodes: 300 })
    window = await openWindow(browser)
  })
  afterEach(async () => {
    // Keep the model that the window shows running until another page replaces it. Loading a blank
    // page in between would cost half as much as loading the next page.
    for (const model of models) {
      if (window.page.url().startsWith(model.url)) continue
      models.delete(model)
      await model.stop()
    }
  })
  afterAll(async () => {
    await browser?.close()
    for (const model of [large, ...models]) await model?.stop()
  })
  return {
    get browser() {
      return browser
    },
    get large() {
      return large
    },
    get window() {
      return window
    },
    async model(options, change) {
      const model = await startModel(folder, options)
      change?.(model)
      models.add(model)
      return model
    },
  }
}

/** Adds a critical problem to a healthy model, and notifies all open dashboards. */
export function breakIt(
  { fabric, report }: ModelServer,
  summary = 'Something broke.',
  code = 'broken',
): Problem {
  const [example] = fabric.past as [Problem]
  const since = Date.now() / 1000
  const problem = {
    ...example,
    code,
    id: `broken-${summary.length}`,
    severity: 'critical' as const,
    summary,
    since,
    until: null,
  }
  const health = { ...fabric.health, status: 'critical' as const, since, critical: 1 }
  fabric.problems.push(problem)
  Object.assign(fabric.health, health)
  report('problem', { problem, health })
  return problem
}

/** Resolves a problem, and notifies all open dashboards. */
export function mend({ fabric, report }: ModelServer, { id }: Problem): void {
  const at = fabric.problems.findIndex((one) => one.id === id)
  const [problem] = fabric.problems.splice(at, 1) as [Problem]
  report('problem', { problem: { ...problem, until: Date.now() / 1000 }, health: fabric.health })
}
