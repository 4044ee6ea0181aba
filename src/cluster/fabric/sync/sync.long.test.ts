import { describeSyncAmong } from '../../../../test/support/synced-catalogs.ts'

describeSyncAmong(100, 12)
describeSyncAmong(300, 12)
