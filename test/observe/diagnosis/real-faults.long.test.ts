/**
 * Injects realistic faults into real processes. The doctor and the dashboard must both list each
 * fault first, in the same words. The time that they take is reported for information only.
 */
import type { Browser } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { skipBrowser, startChromium } from '../../support/chromium.ts'
import { lineOf, tryFault } from './real-faults.ts'
import { REAL_FAULTS } from './real-rows.ts'

describe.skipIf(skipBrowser)('the doctor and the dashboard with real processes', () => {
  let browser: Browser
  beforeAll(async () => {
    browser = await startChromium()
  })
  afterAll(() => browser.close())

  it.each(REAL_FAULTS)('identify the fault: $name', { timeout: 900_000 }, async (row) => {
    const result = await tryFault(row, browser)
    const said = lineOf(result)
    expect(result.doctor.seconds, said).toBeDefined()
    expect(result.page.seconds, said).toBeDefined()
    if (result.commandCode !== undefined) expect(result.commandCode, said).toBe(0)
  })
})
