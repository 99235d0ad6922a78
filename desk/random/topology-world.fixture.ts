// What the phases of `topologies.broker.test.ts` share.
import { expect } from 'vitest';
import type { Declaring } from './topology-declarations.fixture.ts';
import type { Desk } from './topology-desk.fixture.ts';
import type { TeamPlan } from './topology-plan.fixture.ts';
import type { Service } from './topology-service.fixture.ts';

export interface World {
  url: string;
  declaring: Declaring;
  teams: TeamPlan[];
  services: Service[];
  desk: Desk;
}

export const forAll = <T, R>(all: readonly T[], work: (one: T) => Promise<R>) => Promise.all(all.map(work));
export const expectNoHarm = (found: string[] | string[][]) => expect(found.flat(), found.flat().join('\n')).toEqual([]);
