import pg from 'pg';
import type { Role, Share } from './budget.ts';
import type { Profile } from './connections.ts';

type Connected = (error: Error | undefined, client?: pg.PoolClient) => void;

const ended = () => new Error('the pool has been closed');

/** A pool that borrows its connections from a budget. From the driver's pool, it takes only the type and `query`, which calls `connect`. */
export class SharedPool extends pg.Pool {
  readonly #profile: Profile;
  readonly #share: Share;
  /** `loans` includes those that are still waiting for a connection. */
  #state: { loans: number; ending?: Promise<void>; onUnused?: () => void } = { loans: 0 };

  constructor(profile: Profile, share: Share) {
    super();
    this.#profile = profile;
    this.#share = share;
  }

  /** See `poolFor`. */
  viewFor(use: Role | Share): SharedPool {
    const share = typeof use === 'string' ? this.#share.budget.roles[use] : use;
    const view = new SharedPool(this.#profile, share ?? this.#share);
    view.#state = this.#state;
    return view;
  }

  override connect(): Promise<pg.PoolClient>;
  override connect(callback: unknown): void;
  override connect(callback?: unknown): Promise<pg.PoolClient> | undefined {
    if (callback === undefined) return this.#borrow();
    const done = callback as Connected;
    this.#borrow().then((client) => done(undefined, client), done);
    return undefined;
  }

  async #borrow(): Promise<pg.PoolClient> {
    const [state, { budget }] = [this.#state, this.#share];
    if (state.ending) throw ended();
    let endTurn: ((hasResponded: boolean) => void) | undefined;
    const endLoan = (hasResponded: boolean) => {
      endTurn?.(hasResponded);
      if ((state.loans -= 1) === 0) state.onUnused?.();
    };
    state.loans += 1;
    try {
      endTurn = await budget.take(this.#share, state);
      const connection = await budget.connections.acquire(this.#profile);
      let isReleased = false;
      const release = (failure?: Error | boolean) => {
        if (isReleased) throw new TypeError('the connection has already been released');
        isReleased = true;
        budget.connections.release(connection, !failure);
        endLoan(!failure);
      };
      return Object.assign(connection.client, { release });
    } catch (error) {
      endLoan(false);
      throw error;
    }
  }

  /** Rejects the calls that are waiting for their turn, and resolves once the others have released their connections. */
  override end(): Promise<void> {
    const [state, { budget }] = [this.#state, this.#share];
    budget.dismiss(state, ended());
    return (state.ending ??= new Promise<void>((resolve) => {
      state.onUnused = resolve;
      if (state.loans === 0) resolve();
    }).then(() => budget.connections.leave(this.#profile)));
  }
}

/** Returns a view of a pool whose connections count toward another share of its budget. It ends with the pool. */
export const poolFor = (pool: pg.Pool, use: Role | Share): pg.Pool =>
  pool instanceof SharedPool ? pool.viewFor(use) : pool;
