/**
 * Tests the dashboard in a real Chromium. All tests share one browser, because starting it takes as
 * long as ten tests.
 */
import { describe } from 'vitest'
import { skipBrowser } from '../../support/chromium.ts'
import { testActing } from './acting-tests.ts'
import { testCatchingUp } from './catching-up-tests.ts'
import { testRealNodes } from './fabric-tests.ts'
import { testLoading } from './loading-tests.ts'
import { looking } from './looking.ts'
import { testPages } from './pages-tests.ts'
import { testScreens } from './screens-tests.ts'
import { testWatching } from './watching-tests.ts'

describe.skipIf(skipBrowser)('the dashboard', () => {
  const at = looking()
  describe('for a fabric', () => testPages(at))
  describe('while it loads', () => testLoading(at))
  describe('on any screen', () => testScreens(at))
  describe('while a user is watching', () => testWatching(at))
  describe('after it has missed something', () => testCatchingUp(at))
  describe('for operators', () => testActing(at))
  describe('for a running node', () => testRealNodes(at))
})
