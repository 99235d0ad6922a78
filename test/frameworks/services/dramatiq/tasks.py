"""A Dramatiq actor whose error has several lines, as those of database drivers and validators do."""

import os
import sys

import dramatiq
from dramatiq.brokers.rabbitmq import RabbitmqBroker

broker = RabbitmqBroker(url=os.environ['BROKER_URL'], confirm_delivery=True)
dramatiq.set_broker(broker)


class CardError(Exception):
    pass


OPTIONS = {
    'retries': {'max_retries': 2, 'min_backoff': 50, 'max_backoff': 100},
    'no-retries': {'max_retries': 0},
    'throws': {'throws': (CardError,)},
}


@dramatiq.actor(**OPTIONS[os.environ['VARIANT']])
def charge(payment):
    is_fixed = os.path.exists('fixed')
    with open('runs', 'a') as runs:
        print('succeeded' if is_fixed else 'failed', payment, file=runs)
    if not is_fixed:
        raise CardError('The card was declined\n  code: 51\nFor further information visit https://example.com/errors/51')


if __name__ == '__main__':
    if sys.argv[1] == 'declare':
        broker.declare_queue('default', ensure=True)
    elif sys.argv[1] == 'requeue':
        # Dramatiq has no command for its dead letters, so its users enqueue them with a script like this one.
        method, _, body = broker.channel.basic_get('default.XQ')
        broker.enqueue(dramatiq.Message.decode(body))
        broker.channel.basic_ack(method.delivery_tag)
    else:
        for payment in sys.argv[2:]:
            charge.send(payment)
    broker.close()
