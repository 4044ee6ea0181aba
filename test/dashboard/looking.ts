/** A browser with one window, and models of fabrics to look at, for all tests of the dashboard. */
import type { Browser } from 'playwright-core'
import { afterAll, afterEach, beforeAll } from 'vitest'
import { pageFolder } from '../../src/node/management/page-folder.ts'
import type { Problem } from '../../src/wire/index.ts'
import { startChromium } from '../support/chromium.ts'
import { type ModelServer, type ServerOptions, startModel } from './model-server.ts'
import { openWindow, type Window } from './visitor.ts'

export interface Looking {
  readonly browser: Browser
  readonly window: Window
  /** Of 300 nodes, for tests that change nothing in it. */
  readonly large: ModelServer
  /** For one test. */
  model(options: ServerOptions, change?: (model: ModelServer) => void): Promise<ModelServer>
}

/** Call it in `describe`. What it returns is there once the tests run. */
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
    // The model in the window stays until another page replaces it: a blank page between costs half
    // as much as that one.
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

/** Something goes wrong in a healthy model, and all who look hear of it. */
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

/** It is over, and all who look hear of that. */
export function mend({ fabric, report }: ModelServer, { id }: Problem): void {
  const at = fabric.problems.findIndex((one) => one.id === id)
  const [problem] = fabric.problems.splice(at, 1) as [Problem]
  report('problem', { problem: { ...problem, until: Date.now() / 1000 }, health: fabric.health })
}
