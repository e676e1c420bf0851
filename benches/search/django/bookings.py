"""A Django project in one file: an endpoint stores a booking, and a Celery task confirms it.

Both steps are idempotent, and the customer repeats the request until the booking is confirmed.
"""

# mypy: disable-error-code="import-not-found, import-untyped, misc, untyped-decorator"

import socket

import django
from celery import Celery
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.db import DatabaseError, connection, models, transaction
from django.http import HttpRequest, JsonResponse
from django.urls import path

DATABASE = {"ENGINE": "django.db.backends.postgresql", "HOST": "db", "NAME": "postgres", "USER": "app"}
settings.configure(
    SECRET_KEY="benchmark",
    ALLOWED_HOSTS=["*"],
    ROOT_URLCONF=__name__,
    DATABASES={"default": DATABASE | {"OPTIONS": {"connect_timeout": 5, "keepalives_idle": 10}}},
    DEFAULT_AUTO_FIELD="django.db.models.AutoField",
)
django.setup()

celery = Celery("bookings", broker="redis://redis")
celery.conf.update(
    broker_connection_max_retries=None,
    # Without keepalives, a worker whose reply to BRPOP is lost waits forever.
    broker_transport_options={
        "socket_timeout": 10,
        "socket_keepalive": True,
        "socket_keepalive_options": {socket.TCP_KEEPIDLE: 10},
    },
    task_acks_late=True,
    task_time_limit=20,
)


class Booking(models.Model):
    reference = models.TextField(unique=True)
    confirmations = models.IntegerField(default=0)

    class Meta:
        app_label = "site"
        db_table = "booking"


@celery.task(name="confirm", autoretry_for=(DatabaseError,), default_retry_delay=5)
def confirm(reference: str) -> None:
    try:
        with transaction.atomic():
            booking = Booking.objects.select_for_update().get(reference=reference)
            if booking.confirmations == 0:
                booking.confirmations += 1
                booking.save()
    finally:
        connection.close()


def bookings(request: HttpRequest, reference: str) -> JsonResponse:
    if request.method == "POST":
        Booking.objects.get_or_create(reference=reference)
        confirm.delay(reference)
        return JsonResponse({}, status=202)
    found = Booking.objects.filter(reference=reference)
    return JsonResponse({"confirmations": sum(booking.confirmations for booking in found)})


def health(_request: HttpRequest) -> JsonResponse:
    return JsonResponse({})


urlpatterns = [path("bookings/<reference>", bookings), path("health", health)]
application = get_wsgi_application()
