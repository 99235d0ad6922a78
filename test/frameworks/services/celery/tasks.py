"""A Celery worker that rejects a task after its own retries. The task has no arguments, so all bodies are the same."""

import os
import sys

from celery import Celery
from kombu import Exchange, Queue

dead_lettering = {'x-dead-letter-exchange': 'tasks.dlx', 'x-dead-letter-routing-key': 'billing'}
billing = Queue('billing', Exchange('tasks', 'topic'), 'billing.*', queue_arguments=dead_lettering)
dead_letters = Queue('billing.dlq', Exchange('tasks.dlx', 'direct'), 'billing')

app = Celery('tasks', broker=os.environ['BROKER_URL'])
app.conf.update(
    task_queues=[billing],
    task_default_queue='billing',
    task_acks_late=True,
    task_acks_on_failure_or_timeout=False,
    worker_enable_remote_control=False,
    broker_transport_options={'confirm_publish': True},
)


@app.task(name='tasks.charge', bind=True, autoretry_for=(ValueError,), max_retries=2, default_retry_delay=0)
def charge(self):
    is_fixed = os.path.exists('fixed')
    with open('runs', 'a') as runs:
        print('succeeded' if is_fixed else 'failed', self.request.id, file=runs)
    if not is_fixed:
        raise ValueError('The card was declined')


if __name__ == '__main__':
    if sys.argv[1] == 'declare':
        with app.connection_for_write() as connection:
            for queue in billing, dead_letters:
                queue(connection.default_channel).declare()
    else:
        for _ in sys.argv[2:]:
            charge.apply_async(routing_key='billing.charge')
