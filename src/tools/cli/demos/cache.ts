import type { TourChapter } from '../tour/chapter.ts'
import type { Stage } from './stage.ts'

export async function showCache(stage: Stage): Promise<void> {
  const { cache } = await stage.client(await stage.node({ enableDefaultCache: true }))
  await cache.put('session:42', { user: 'Ada' }, { ttlSeconds: 60 })
  stage.shows('cache.get("session:42")', await cache.get('session:42'), { user: 'Ada' })
  const visits = cache.counter('visits:home')
  await Promise.all(Array.from({ length: 10 }, () => visits.add()))
  stage.shows('visits.add(), ten times at once', await visits.get(), 10)
  stage.shows('cache.invalidate("session")', await cache.invalidate('session'), 1)
  stage.shows('cache.keys("session")', await cache.keys('session'), [])
}

const VISITS = 100

export const cacheChapter: TourChapter = {
  settings: { enableDefaultCache: true },
  has: 'a cache',
  title: 'Keep values beside the code that uses them: a session, and a counter',
  async show({ cache }, answer) {
    await cache.put('session:42', { user: 'Ada' }, { ttlSeconds: 3600 })
    answer('cache.get("session:42")', await cache.get('session:42'))
    const visits = cache.counter('visits:home')
    await Promise.all(Array.from({ length: VISITS }, () => visits.add()))
    answer(`visits.add(), ${VISITS} times at once`, await visits.get())
  },
  commands: ['cache get session:42', 'cache top'],
}
