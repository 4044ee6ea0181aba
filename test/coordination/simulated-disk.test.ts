import { storageCases } from '../node/storage/cases.ts'
import { SimulatedDisk } from './simulated-disk.ts'

storageCases(
  'simulated',
  () => {
    const disk = new SimulatedDisk()
    const timers = {
      after(_ms: number, run: () => void) {
        run()
        return () => {}
      },
    }
    return { open: async () => disk.open(timers, () => 0), dispose() {} }
  },
  false,
)
