import { describeServer } from './incus-suite.ts'

describeServer('incus')
